package topics

import (
	"context"
	"slices"

	"cairn/engine/storage/seglog"
)

// leaderWaiter is a pending AwaitLeader call.
type leaderWaiter struct {
	ctx  context.Context //nolint:containedctx // held only while the call is pending
	tp   seglog.TopicPartition
	done func()
}

// AwaitLeader calls the done callback once this node leads the partition. If the node is not about
// to lead, because the cluster metadata names another leader or the log cannot be opened, the
// callback is called without waiting. If ctx ends first, it may never be called.
//
// AwaitLeader may be called from any goroutine. The callback must not block.
func (t *Topics) AwaitLeader(ctx context.Context, topic string, partition int32, done func()) {
	t.inbox.Post(message{kind: msgAwaitLeader, awaiting: &leaderWaiter{ctx, seglog.TopicPartition{Topic: topic, Partition: partition}, done}})
}

// notifyLeaderWaiters completes the AwaitLeader calls that no longer need to wait.
func (o *owner) notifyLeaderWaiters() {
	if len(o.awaiting) == 0 {
		return
	}
	// The caller of AwaitLeader may have seen newer cluster metadata than this goroutine has
	// applied. So while a metadata update is pending, all calls keep waiting.
	recent := o.started && o.deps.Catalog.Current() == o.applied
	o.awaiting = slices.DeleteFunc(o.awaiting, func(w *leaderWaiter) bool {
		if w.ctx.Err() != nil {
			return true
		}
		if o.stopping == nil && (!recent || o.willLead(w.tp)) {
			return false
		}
		w.done()
		return true
	})
}

// willLead reports whether this node is about to become the leader of the partition.
func (o *owner) willLead(tp seglog.TopicPartition) bool {
	t := o.applied.Topic(tp.Topic)
	if t == nil || t.Deleting {
		return false
	}
	cp := t.Partition(tp.Partition)
	if cp == nil || o.applied.LeaderOf(cp) != o.cfg.BrokerID {
		return false
	}
	p := o.parts[tp] // if p is being removed, a new partition of the same name will replace it
	return p == nil || p.fate.removes() || p.phase != phaseOffline && !p.broken && !p.led
}
