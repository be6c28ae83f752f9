package kafkaserver

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A client produces as soon as it learns of a topic and its leader. This node may not be ready yet:
//
//   - It has not applied the metadata that the client saw on another node (see produce.catchUp).
//   - The metadata names it as leader, but it is still opening the log or taking over (see
//     produce.leader).
//
// Both take milliseconds, so the request waits. Most clients would retry an error, but with acks=0
// the records would be lost.
//
// The wait blocks the connection's reader goroutine, so that later requests keep their order.

// leaderWaitMax limits the total time that one Produce request waits for this node to get current
// metadata or to become the leader.
const leaderWaitMax = 5 * time.Second

// wait starts an asynchronous operation by calling the begin function, and blocks until the
// operation calls its done callback. It returns false if the request's total waiting time reaches
// leaderWaitMax first.
func (p *produce) wait(begin func(ctx context.Context, done func())) bool {
	if p.waitCtx == nil {
		p.waitCtx, p.cancelWait = context.WithTimeout(p.r.context(), leaderWaitMax)
	}
	done := make(chan struct{})
	begin(p.waitCtx, func() { close(done) })
	select {
	case <-done:
		return true
	case <-p.waitCtx.Done():
		return false
	}
}

// catchUp waits until this node's cluster metadata is at least as new as any that a client can have
// seen on another node, and then refreshes p.snap. It does so at most once per request, and reports
// whether the snapshot changed.
func (p *produce) catchUp() bool {
	if p.recent || p.s.deps.Recent == nil {
		return false
	}
	p.recent = true
	if !p.wait(func(_ context.Context, done func()) { p.s.deps.Recent(func(error) { done() }) }) {
		return false
	}
	before := p.snap
	p.snap = p.s.deps.Catalog.Current()
	return p.snap != before
}

// leader returns the local replica that leads the append's partition. It waits if this node is
// about to become the leader.
func (p *produce) leader(a *produceAppend) (Replica, int16) {
	if p.r.refusedForLease(a.topic, a.out.Partition) {
		return nil, kerr.NotLeaderForPartition.Code
	}
	for waited := false; ; {
		rep, _, code := p.s.findLeader(a.topic, a.out.Partition)
		if code != kerr.NotLeaderForPartition.Code && code != kerr.UnknownTopicOrPartition.Code {
			return rep, code
		}
		partition := a.topic.Partition(a.out.Partition)
		leader := p.snap.LeaderOf(partition)
		switch {
		case partition != nil && leader == p.s.cfg.BrokerID:
			if waited || p.s.deps.AwaitLeader == nil || !p.wait(func(ctx context.Context, done func()) {
				p.s.deps.AwaitLeader(ctx, a.topic.Name, a.out.Partition, done)
			}) {
				return nil, code
			}
			waited = true
		case leader >= 0 || !p.catchUp():
			return nil, code
		default:
			t := visible(p.snap.Topic(a.topic.Name))
			if t == nil || t.ID != a.topic.ID {
				return nil, code
			}
			a.topic = t
		}
	}
}
