package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/cmd/cairn/internal/cli"
	"cairn/cmd/cairn/internal/kafkaops"
	"cairn/platform/plaintext"
)

// findShareGroup returns false if the group is missing or has another type, or if the cluster has no
// share groups. Any other error is left to the requests for consumer groups.
func findShareGroup(ctx context.Context, adm *kadm.Client, name string) (kadm.DescribedShareGroup, bool) {
	described, err := adm.DescribeShareGroups(ctx, name)
	g, found := described[name]
	return g, found && err == nil && g.Err == nil
}

// describeShareGroup prints a row for each partition. As for consumer groups, an unknown number is -1.
func describeShareGroup(ctx context.Context, out cli.Printer, adm *kadm.Client, g kadm.DescribedShareGroup) error {
	described, err := adm.DescribeShareGroupOffsets(ctx, g.GroupID)
	if err = cmp.Or(err, described.Error()); err != nil {
		return fmt.Errorf("describe group %s: %w", g.GroupID, err)
	}
	offsets := described[g.GroupID].Offsets
	var ends kadm.ListedOffsets
	if len(offsets) > 0 {
		ends, _ = kafkaops.AwaitOffsets(ctx, adm.ListEndOffsets, slices.Collect(maps.Keys(offsets))...) // a partition may be offline
	}
	members := map[kafkaops.TopicPartition]int{}
	for _, m := range g.Members {
		m.Assignment.Each(func(topic string, partition int32) {
			members[kafkaops.TopicPartition{Topic: topic, Partition: partition}]++
		})
	}
	var rows [][]any
	var total int64
	bound := ""
	for _, o := range offsets.Sorted() {
		end := kafkaops.KnownOffset(ends, o.Topic, o.Partition)
		if o.Err != nil {
			o.StartOffset, o.Lag = -1, -1
		}
		if total += max(o.Lag, 0); o.Lag < 0 {
			bound = "at least "
		}
		assigned := members[kafkaops.TopicPartition{Topic: o.Topic, Partition: o.Partition}]
		rows = append(rows, []any{g.GroupID, o.Topic, o.Partition, o.StartOffset, end, o.Lag, assigned})
	}
	out.Line(fmt.Sprintf("Share group %s: %s, %s, lag %s%d", plaintext.EscapeName(g.GroupID), g.GroupState, cli.Count(len(g.Members), "member"), bound, total))
	return out.Table([]string{"GROUP", "TOPIC", "PARTITION", "START", "END", "LAG", "MEMBERS"}, rows)
}

// setOffsets sets where a group of any type resumes. A missing group becomes a share group if share
// is true, and a consumer group otherwise.
func setOffsets(ctx context.Context, adm *kadm.Client, name string, offsets kadm.Offsets, share bool) error {
	kafkaops.AwaitCoordinators(ctx, adm.FindGroupCoordinators, name)
	// This request also waits while the coordinator loads, which AlterShareGroupOffsets would not.
	if _, found := findShareGroup(ctx, adm, name); !found && !share {
		return adm.CommitAllOffsets(ctx, name, offsets)
	}
	results, err := adm.AlterShareGroupOffsets(ctx, name, offsets)
	if errors.Is(err, kerr.UnsupportedVersion) { // kadm drops the broker's message
		return errors.New("share groups need all nodes to support them, even if a node is offline: find it with `cairn cluster members`, and upgrade or remove it")
	}
	return cmp.Or(err, results.Error())
}
