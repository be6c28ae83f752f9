package topic

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/cmd/cairn/internal/cli"
	"cairn/cmd/cairn/internal/kafkaops"
	"cairn/engine/api/backoff"
)

const topicRecoverWarning = `Elect a leader for each leaderless partition from its online replicas, even if they are not in sync
(an unclean leader election). Without TOPIC, this covers all topics, including internal ones.
Records that exist only on offline replicas are lost, even if those nodes return. First start every
node that you still have, then run this command with --i-know-that-data-may-be-lost.`

const (
	// electionTimeout bounds the wait for new replicas to come online, and for the new leaders.
	electionTimeout = 30 * time.Second
	electionPause   = 200 * time.Millisecond
)

func topicRecover() *cobra.Command {
	c := &cobra.Command{
		Use: "recover [TOPIC…]", Short: "Force an unclean leader election for leaderless partitions (last resort)",
		Long: topicRecoverWarning, Example: "  cairn topic recover --i-know-that-data-may-be-lost",
	}
	sure := c.Flags().Bool("i-know-that-data-may-be-lost", false, "confirm that acknowledged records may be lost")
	empty := c.Flags().Bool("empty", false, "also recover partitions that have no online replica, by recreating them empty on other nodes")
	c.RunE = func(c *cobra.Command, names []string) error {
		if !*sure {
			return cli.Usage("%s", topicRecoverWarning)
		}
		adm, err := cli.Admin(c)
		if err != nil {
			return err
		}
		defer adm.Close()
		rows, failed := recoverPartitions(c.Context(), adm, names, *empty)
		out := cli.NewPrinter(c)
		if len(rows) > 0 {
			failed = errors.Join(out.Table([]string{"TOPIC", "PARTITION", "LEADER", "RECORDS"}, rows), failed)
			out.Line("A partition is available once it has min.insync.replicas in-sync replicas. Remove lost nodes with `cairn cluster remove`.")
		} else if failed == nil {
			out.Line("Every partition has a leader.")
		}
		return failed
	}
	return c
}

// recoverPartitions elects leaders for leaderless partitions. It returns a table row for each
// partition that got a leader, and an error that lists the others.
func recoverPartitions(ctx context.Context, adm *kadm.Client, names []string, empty bool) (rows [][]any, err error) {
	cluster, err := adm.Metadata(ctx, names...)
	if err != nil {
		return nil, fmt.Errorf("describe topics: %w", err)
	}
	var wanted kadm.TopicsSet
	var moves kadm.AlterPartitionAssignmentsReq
	var failed []error
	for _, t := range cluster.Topics.Sorted() {
		if t.Err != nil {
			failed = append(failed, fmt.Errorf("topic %s: %w", t.Topic, t.Err))
		}
		for _, p := range t.Partitions.Sorted() {
			if p.Leader >= 0 {
				continue
			}
			online := cluster.Brokers.NodeIDs()
			if !slices.ContainsFunc(p.Replicas, func(r int32) bool { return slices.Contains(online, r) && !slices.Contains(p.OfflineReplicas, r) }) {
				to, err := replacements(p, online, empty)
				if err != nil {
					failed = append(failed, err)
					continue
				}
				moves.Assign(t.Topic, p.Partition, to)
			}
			wanted.Add(t.Topic, p.Partition)
		}
	}
	if len(moves) > 0 {
		moved, err := adm.AlterPartitionAssignments(ctx, moves)
		if err = errors.Join(err, moved.Error()); err != nil {
			return nil, fmt.Errorf("reassign partitions: %w", err)
		}
	}
	elected, err := electUnclean(ctx, adm, wanted)
	for _, p := range elected {
		records := "kept"
		if moves[p.Topic][p.Partition] != nil {
			records = "lost"
		}
		rows = append(rows, []any{p.Topic, p.Partition, p.Leader, records})
	}
	return rows, errors.Join(append(failed, err)...)
}

// replacements chooses new replicas for a partition that has no online replica. It keeps the
// replication factor if there are enough nodes.
func replacements(p kadm.PartitionDetail, online []int32, allowed bool) ([]int32, error) {
	others := slices.DeleteFunc(slices.Clone(online), func(id int32) bool { return slices.Contains(p.Replicas, id) })
	switch {
	case len(others) == 0:
		return nil, fmt.Errorf("%s-%d has no online replica, and no other node can host it: add a node, or delete the topic", p.Topic, p.Partition)
	case !allowed:
		return nil, fmt.Errorf("%s-%d has no online replica: start one of the nodes %v, or add --empty to discard its records", p.Topic, p.Partition, p.Replicas)
	}
	first := int(p.Partition) % len(others)
	return slices.Concat(others[first:], others[:first])[:min(len(p.Replicas), len(others))], nil
}

// electUnclean retries unclean elections until the metadata shows a leader for each partition,
// because a new replica takes a moment to come online. It returns the partitions that have a
// leader.
func electUnclean(ctx context.Context, adm *kadm.Client, wanted kadm.TopicsSet) (elected []kadm.PartitionDetail, err error) {
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	for len(wanted) > 0 {
		results, err := adm.ElectLeaders(ctx, kadm.ElectLiveReplica, wanted)
		if err != nil {
			return elected, fmt.Errorf("elect leaders for %s: %w", partitionNames(wanted), err)
		}
		for _, partitions := range results {
			for _, r := range partitions {
				if r.Err != nil && !kerr.IsRetriable(r.Err) {
					return elected, fmt.Errorf("elect a leader for %s-%d: %w", r.Topic, r.Partition, kafkaops.Explained(r.Err, r.ErrMessage))
				}
			}
		}
		backoff.Sleep(ctx, electionPause)
		topics, err := adm.ListTopicsWithInternal(ctx, wanted.Topics()...)
		if err != nil {
			return elected, fmt.Errorf("%s still without a leader: %w", partitionNames(wanted), err)
		}
		for _, t := range topics.Sorted() {
			for _, p := range t.Partitions.Sorted() {
				if p.Leader >= 0 && wanted.Lookup(t.Topic, p.Partition) {
					elected = append(elected, p)
					wanted.Delete(t.Topic, p.Partition)
				}
			}
		}
	}
	return elected, nil
}

// partitionNames names the first partition of a non-empty set and counts the others.
func partitionNames(set kadm.TopicsSet) string {
	count := 0
	set.Each(func(string, int32) { count++ })
	topic := slices.Min(set.Topics())
	name := fmt.Sprintf("%s-%d", topic, slices.Min(slices.Collect(maps.Keys(set[topic]))))
	if count > 1 {
		name += fmt.Sprintf(" and %d more", count-1)
	}
	return name
}
