package kafkaapi

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/internal/servicekit/api"
)

// shareType is the type and the protocol type of a share group (KIP-932).
const shareType = "share"

// describeShareGroups asks about groups that are not consumer groups. They remain missing unless the
// coordinator knows them, because a node of an earlier release cannot answer this request.
func describeShareGroups(ctx context.Context, client *kgo.Client, names []string, groups map[string]*loadedGroup) error {
	for _, name := range names {
		groups[name].err = kerr.GroupIDNotFound
	}
	responses, err := gather[*kmsg.ShareGroupDescribeResponse](ctx, client, &kmsg.ShareGroupDescribeRequest{GroupIDs: names})
	for _, resp := range responses {
		for _, d := range resp.Groups {
			g := groups[d.GroupID]
			if g == nil || d.ErrorCode == kerr.GroupIDNotFound.Code || d.ErrorCode == kerr.UnsupportedVersion.Code {
				continue
			}
			g.err = kerr.ErrorForCode(d.ErrorCode)
			g.State, g.Type, g.ProtocolType, g.Assignor = d.GroupState, shareType, shareType, d.Assignor
			for _, m := range d.Members {
				member := GroupMember{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost, Assignment: []TopicPartitions{}}
				for _, t := range m.Assignment.TopicPartitions {
					member.Assignment = append(member.Assignment, TopicPartitions{t.Topic, slices.Sorted(slices.Values(t.Partitions))})
				}
				g.Members = append(g.Members, member)
			}
		}
	}
	return err
}

// fetchShareOffsets reads the start offsets, which take the place of committed offsets, and the lag.
func fetchShareOffsets(ctx context.Context, client *kgo.Client, names []string, groups map[string]*loadedGroup) error {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, name := range names {
		req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
	}
	responses, err := gather[*kmsg.DescribeShareGroupOffsetsResponse](ctx, client, req)
	for _, resp := range responses {
		for _, d := range resp.Groups {
			g := groups[d.GroupID]
			if g == nil {
				continue
			}
			g.err, g.committed, g.shareLag = kerr.ErrorForCode(d.ErrorCode), map[partitionKey]int64{}, map[partitionKey]*api.Int64{}
			for _, t := range d.Topics {
				for _, p := range t.Partitions {
					key := partitionKey{t.Topic, p.Partition}
					g.shareLag[key] = nil
					if p.ErrorCode == 0 && p.StartOffset >= 0 {
						g.committed[key] = p.StartOffset
					}
					if p.ErrorCode == 0 && p.Lag >= 0 {
						g.shareLag[key] = new(api.Int64(p.Lag))
					}
				}
			}
		}
	}
	return err
}

// alterShareOffsets sets start offsets, which are ordered by topic.
func alterShareOffsets(ctx context.Context, client *kgo.Client, group string, changes []OffsetChange) error {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group}
	for _, c := range changes {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != c.Topic {
			req.Topics = append(req.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: c.Topic})
		}
		last := &req.Topics[len(req.Topics)-1]
		last.Partitions = append(last.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: c.Partition, StartOffset: int64(c.To)})
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return fmt.Errorf("reset the offsets of group %q: %w", group, err)
	}
	if resp.ErrorCode == kerr.NonEmptyGroup.Code {
		return activeMembers(group, "reset its offsets")
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return failure(p.ErrorCode, p.ErrorMessage, "reset the offset of group %q in %s-%d", group, t.Topic, p.Partition)
			}
		}
	}
	return failure(resp.ErrorCode, resp.ErrorMessage, "reset the offsets of group %q", group)
}

func deleteShareOffsets(ctx context.Context, client *kgo.Client, in *deleteOffsetsInput) error {
	if len(in.Partitions) > 0 {
		return api.Invalid("the offsets of share group %q can be deleted only for a whole topic: leave out partition", in.Group)
	}
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: in.Group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: in.Topic}}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return fmt.Errorf("delete the offsets of group %q: %w", in.Group, err)
	}
	code, message := resp.ErrorCode, resp.ErrorMessage
	switch {
	case code == kerr.NonEmptyGroup.Code:
		return activeMembers(in.Group, "delete its offsets")
	case code == 0 && len(resp.Topics) > 0:
		code, message = resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage
	}
	return failure(code, message, "delete the offsets of group %q for topic %s", in.Group, in.Topic)
}
