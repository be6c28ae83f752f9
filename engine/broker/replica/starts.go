package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"cairn/engine/broker/partition"
	"cairn/engine/storage/seglog"
)

func (s *shard) onDeleteRecords(r *Replica, offset int64, done func(int64, error)) {
	o := &r.own
	if o.err != nil {
		done(-1, o.err)
		return
	}
	if leader, _ := o.state.Leader(); !leader {
		done(-1, partition.ErrNotLeader)
		return
	}
	hw := o.state.HighWatermark()
	if offset == -1 {
		offset = hw
	}
	if offset < 0 || offset > hw {
		done(-1, fmt.Errorf("%w: cannot delete records before offset %d, the high watermark is %d", seglog.ErrOutOfRange, offset, hw))
		return
	}
	offset = max(offset, o.sharedStart) // not the local start: the other replicas must reach the result
	err := o.log.AdvanceStart(offset, func(err error) {
		s.inbox.Post(message{kind: msgStartDurable, replica: r, offset: offset, err: err, deleted: done})
	})
	if err != nil {
		done(-1, err)
		return
	}
	// The log has already stopped serving the deleted records and dropped their leader epochs, so
	// publish the new log start offset without waiting for its checkpoint.
	o.state.StartMoved(offset)
	o.state.Deleting()
	o.shareStart(offset)
	o.changed = true
	s.check(r)
}

func (s *shard) onStartDurable(r *Replica, offset int64, err error, done func(int64, error)) {
	o := &r.own
	if errors.Is(err, seglog.ErrFailed) {
		s.fail(r, err)
	}
	switch {
	case err != nil:
		o.startDue = o.err == nil // the start offset has advanced in memory and still needs a checkpoint
		s.activate(r)
		done(-1, err) // for example, the disk is full; the client retries
	case o.state.Start() < offset: // the log was truncated in the meantime to match another leader's log
		// the current leader, possibly this node again, has not deleted the records
		done(-1, partition.ErrNotLeader)
	default:
		done(offset, nil)
	}
}

// startWaiter waits for the log start offset to reach an offset.
type startWaiter struct {
	ctx    context.Context
	offset int64
	done   func(error)
}

// startWaitersMax limits the startWaiters per partition.
const startWaitersMax = 64

func (s *shard) onAwaitStart(r *Replica, w *startWaiter) {
	o := &r.own
	if o.err != nil {
		w.done(o.err)
		return
	}
	o.starts = append(o.starts, w)
	s.startMoved(r)
	if len(o.starts) > startWaitersMax {
		o.starts[0].done(ErrBusy)
		o.starts = slices.Delete(o.starts, 0, 1)
	}
}

func (s *shard) refuseStarts(r *Replica, err error) {
	for _, w := range r.own.starts {
		w.done(err)
	}
	r.own.starts = nil
}

// startMoved is called when the log start offset has advanced. Each waiter whose offset has been
// reached completes once the new start offset is checkpointed. Canceled waiters are dropped.
func (s *shard) startMoved(r *Replica) {
	o := &r.own
	o.starts = slices.DeleteFunc(o.starts, func(w *startWaiter) bool {
		if w.ctx.Err() != nil {
			return true
		}
		if o.state.Start() < w.offset {
			return false
		}
		if err := o.log.AdvanceStart(o.state.Start(), w.done); err != nil {
			w.done(err)
		}
		return true
	})
	if len(o.starts) == 0 {
		o.starts = nil
	}
}
