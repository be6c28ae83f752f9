package holder

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/control/brokerconn"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/kafkaread"
	"cairn/engine/storage/hold"
)

// Resume returns the position from which a task can read a partition, and the unsent records that
// were deleted before it. Call it for an unseen partition, when a position is below the log start
// offset, and when the topic is gone. The task must store the new position and the loss together.
// In a deleted topic, the new position is the end of the log.
//
// All errors are transient, except ErrNoHold.
func (k *Holder) Resume(ctx context.Context, p hold.Position) (next hold.Position, lost hold.Loss, err error) {
	h := k.holds
	if t := h.catalog().TopicByID(p.TopicID); t == nil || t.Partition(p.Index) == nil {
		// The caller may know a newer topic than this node does. And if the topic is gone, the marks
		// were written before it went.
		if err := h.tree.Sync(ctx); err != nil {
			return p, lost, fmt.Errorf("read the cluster metadata: %w", err)
		}
	}
	held, err := h.named(ctx, k.name)
	if err != nil {
		return p, lost, err
	}
	s := h.catalog()
	t := s.TopicByID(p.TopicID)
	switch {
	case t == nil:
		marks := h.table().Marks(held.ID, p.Partition)
		next, _ = hold.Resume(p, hold.Anchor(p, marks, 0, hold.Free))
		return next, hold.ResumeDeleted(p, marks), nil
	case t.Deleting:
		return p, lost, fmt.Errorf("topic %s is being deleted: %w", t.Name, kerr.LeaderNotAvailable)
	case t.Partition(p.Index) == nil:
		return p, lost, fmt.Errorf("partition %s-%d: %w", t.Name, p.Index, kerr.UnknownTopicOrPartition)
	}
	start, err := h.startOf(ctx, s.LeaderOf(t.Partition(p.Index)), held.ID, t.Name, p)
	if err != nil {
		return p, lost, fmt.Errorf("find the start of partition %s-%d: %w", t.Name, p.Index, err)
	}
	next, lost = hold.Resume(p, start)
	return next, lost, nil
}

// startOf returns the mark at the leader's log start offset.
func (h *Holds) startOf(ctx context.Context, leader int32, id int64, topic string, p hold.Position) (hold.Mark, error) {
	if leader == catalog.NoLeader {
		return hold.Mark{}, kerr.LeaderNotAvailable
	}
	report, err := h.query(ctx, leader, hold.Query{Hold: id, Positions: []hold.Position{p}, Count: true})
	if errors.Is(err, kerr.UnsupportedVersion) { // the leader runs a release without holds
		start, err := h.logStart(ctx, leader, topic, p.Index)
		return hold.Anchor(p, h.table().Marks(id, p.Partition), start, start).Skip(start), err
	}
	if err != nil {
		return hold.Mark{}, err
	}
	if !report.Partitions[0].Led {
		return hold.Mark{}, kerr.NotLeaderForPartition
	}
	return report.Partitions[0].Start, nil
}

// logStart asks another broker for a log start offset, in the Kafka protocol.
func (h *Holds) logStart(ctx context.Context, leader int32, topic string, partition int32) (int64, error) {
	const responseBytesMax = 4096 // ample for one partition
	dial := func(_ context.Context, to int32) (net.Conn, error) { return h.dial(to) }
	client := brokerconn.Client{Dial: dial, Timeout: queryTimeout, ResponseBytesMax: responseBytesMax}
	defer client.Close()
	wanted := []kafkaread.Partition{{Topic: topic, Index: partition, LeaderEpoch: -1}}
	starts, _ := kafkaread.ListOffsets(ctx, client.Broker(leader, new([]byte)), wanted, kafkaread.Query{Timestamp: kafkaread.Earliest}) // the result has the error
	return starts[0].Offset, starts[0].Err
}
