package group

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/cmd/cairn/internal/kafkaops"
)

// consumerGroupLag returns the lag of a group that uses the consumer protocol (KIP-848). kadm's Lag
// supports only classic groups.
func consumerGroupLag(ctx context.Context, adm *kadm.Client, name string) (kadm.DescribedGroupLag, error) {
	g := kadm.DescribedGroupLag{Group: name, Lag: kadm.GroupLag{}}
	described, err := adm.DescribeConsumerGroups(ctx, name)
	if err != nil {
		return g, err
	}
	d := described[name]
	if d.Err != nil {
		return g, d.Err
	}
	g.State = d.State
	owners := map[string]map[int32]*kadm.DescribedGroupMember{}
	commits, err := adm.FetchOffsets(ctx, name)
	topics := commits.Partitions()
	for _, m := range d.Members {
		member := &kadm.DescribedGroupMember{MemberID: m.MemberID, ClientHost: m.ClientHost}
		g.Members = append(g.Members, *member)
		m.Assignment.Each(func(topic string, partition int32) {
			topics.Add(topic, partition)
			if owners[topic] == nil {
				owners[topic] = map[int32]*kadm.DescribedGroupMember{}
			}
			owners[topic][partition] = member
		})
	}
	if err != nil || len(topics) == 0 {
		return g, err
	}
	starts, _ := adm.ListStartOffsets(ctx, topics.Topics()...) // a partition may be offline
	ends, _ := kafkaops.AwaitOffsets(ctx, adm.ListEndOffsets, topics.Topics()...)
	topics.Each(func(topic string, partition int32) {
		l := kadm.GroupMemberLag{Topic: topic, Partition: partition, Member: owners[topic][partition]}
		l.Commit.At = -1
		from := kafkaops.KnownOffset(starts, topic, partition)
		if c, ok := commits.Lookup(topic, partition); ok {
			l.Commit, from = c.Offset, c.At
		}
		l.End.Offset = kafkaops.KnownOffset(ends, topic, partition)
		if l.Lag = max(l.End.Offset-from, 0); min(from, l.End.Offset) < 0 {
			l.Lag = -1 // unknown, as kadm reports it for a classic group
		}
		if g.Lag[topic] == nil {
			g.Lag[topic] = map[int32]kadm.GroupMemberLag{}
		}
		g.Lag[topic][partition] = l
	})
	return g, nil
}
