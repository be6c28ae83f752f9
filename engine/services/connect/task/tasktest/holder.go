package tasktest

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"

	"cairn/engine/services/connect/task"
	"cairn/engine/storage/hold"
)

// Holder implements task.Holder without holding anything. It counts every missing offset as a lost
// record, and reports no backlog.
type Holder struct {
	env *task.Env

	mu   sync.Mutex // protects kept
	kept []hold.Position
}

// Keep implements task.Holder.
func (h *Holder) Keep(all []hold.Position) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.kept = slices.Clone(all)
}

// Kept returns the positions that were last given to Keep.
func (h *Holder) Kept() []hold.Position {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.kept
}

// Resume implements task.Holder.
func (h *Holder) Resume(ctx context.Context, p hold.Position) (hold.Position, hold.Loss, error) {
	client, err := h.env.Kafka()
	if err != nil {
		return p, hold.Loss{}, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	topics, err := admin.ListTopics(ctx)
	if err != nil {
		return p, hold.Loss{}, err
	}
	for name, t := range topics {
		if t.ID != p.TopicID {
			continue
		}
		starts, err := admin.ListStartOffsets(ctx, name)
		if err == nil {
			err = starts.Error()
		}
		start := starts[name][p.Index].Offset
		next, lost := hold.Resume(p, hold.Anchor(p, nil, start, start).Skip(start))
		return next, lost, err
	}
	return p, hold.ResumeDeleted(p, nil), nil
}

// Backlog implements task.Holder.
func (*Holder) Backlog(context.Context) (hold.Backlog, error) {
	return hold.Backlog{AvailableBytes: -1}, nil
}
