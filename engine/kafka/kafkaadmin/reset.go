package kafkaadmin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ResetOffsets sets where a group of any type resumes: g is a result of LoadGroups, and offsets are
// by topic and partition. A missing group becomes a share group if share is true, and a consumer
// group otherwise. The error wraps kerr.NonEmptyGroup if the group has members.
func ResetOffsets(ctx context.Context, client kmsg.Requestor, g *Group, share bool, offsets map[string]map[int32]int64) error {
	if share || g.Type == ShareType {
		return alterShareOffsets(ctx, client, g.Name, offsets)
	}
	topics, err := DescribeTopics(ctx, client, slices.Collect(maps.Keys(offsets))) // newer versions need the IDs
	if err != nil {
		return err
	}
	req, total, done := kmsg.NewPtrOffsetCommitRequest(), 0, 0
	req.Group, req.Generation = g.Name, -1
	for topic, partitions := range offsets {
		t := kmsg.OffsetCommitRequestTopic{Topic: topic, TopicID: topics[topic].TopicID}
		for p, offset := range partitions {
			t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: offset, Timestamp: -1, LeaderEpoch: -1})
		}
		req.Topics, total = append(req.Topics, t), total+len(partitions)
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			if p.ErrorCode == 0 {
				done++
			}
		}
	}
	switch err {
	case nil:
		return nil
	case kerr.UnknownMemberID, kerr.RebalanceInProgress, kerr.IllegalGeneration, kerr.StaleMemberEpoch:
		return kerr.NonEmptyGroup
	}
	return fmt.Errorf("%d of %d partitions done: %w", done, total, err)
}

func alterShareOffsets(ctx context.Context, client kmsg.Requestor, group string, offsets map[string]map[int32]int64) error {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group}
	for topic, partitions := range offsets {
		t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic}
		for p, offset := range partitions {
			t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p, StartOffset: offset})
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	err = ResponseError(resp.ErrorCode, resp.ErrorMessage)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err == nil && p.ErrorCode != 0 {
				err = fmt.Errorf("%s-%d: %w", t.Topic, p.Partition, ResponseError(p.ErrorCode, p.ErrorMessage))
			}
		}
	}
	return err
}
