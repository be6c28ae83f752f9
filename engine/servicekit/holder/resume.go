package holder

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/kafka/catalog"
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
	if err != nil {
		return hold.Mark{}, err
	}
	if !report.Partitions[0].Led {
		return hold.Mark{}, kerr.NotLeaderForPartition
	}
	return report.Partitions[0].Start, nil
}
