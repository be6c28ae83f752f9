package topic

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/engine/kafka/kafkaadmin"
)

const topicRecoverWarning = `Elect a leader for each leaderless partition from its online replicas, even if they are not in sync
(an unclean leader election). Without TOPIC, this covers all topics, including internal ones.
Records that exist only on offline replicas are lost, even if those nodes return. First start every
node that you still have, then run this command with --i-know-that-data-may-be-lost.`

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
		client, err := cli.Kafka(c)
		if err != nil {
			return err
		}
		defer client.Close()
		rows, failed := recoverPartitions(c.Context(), client, names, *empty)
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
func recoverPartitions(ctx context.Context, client *kgo.Client, names []string, empty bool) (rows [][]any, err error) {
	cluster, err := kafkaadmin.Metadata(ctx, client, names...)
	if err != nil {
		return nil, err
	}
	var failed []error
	for _, t := range cluster.Topics {
		if t.ErrorCode != 0 && t.Topic != nil {
			failed = append(failed, fmt.Errorf("topic %s: %w", *t.Topic, kerr.ErrorForCode(t.ErrorCode)))
		}
	}
	plan := kafkaadmin.PlanRecovery(cluster)
	for _, p := range plan {
		switch {
		case !p.Recoverable(true):
			failed = append(failed, fmt.Errorf("%s-%d has no online replica, and no other node can host it: add a node, or delete the topic", p.Topic, p.Partition))
		case !p.Recoverable(empty):
			failed = append(failed, fmt.Errorf("%s-%d has no online replica: start one of the nodes %v, or add --empty to discard its records", p.Topic, p.Partition, p.Replicas))
		}
	}
	elected, err := kafkaadmin.Recover(ctx, client, plan, empty)
	for _, p := range elected {
		records := "kept"
		if p.Lost {
			records = "lost"
		}
		rows = append(rows, []any{p.Topic, p.Partition, p.Leader, records})
	}
	return rows, errors.Join(append(failed, err)...)
}
