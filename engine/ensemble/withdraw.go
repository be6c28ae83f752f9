package ensemble

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
)

// A node whose disk has stalled can neither append nor apply entries, but it still responds to
// heartbeats, so the other nodes would keep waiting for it. Withdrawal makes it behave like a
// partitioned node, which every release handles. It only drops messages, so it cannot affect safety,
// and it needs no disk.

// Participation is the extent to which a node takes part in its ensemble.
type Participation int32

const (
	// Participating is the normal state.
	Participating Participation = iota
	// SessionOnly means that the node serves no clients and takes no part in raft, but keeps its own
	// session (see Registration). Its writes reach the leader, but their outcome stays unknown.
	SessionOnly
	// Withdrawn is like SessionOnly, but the node sends no messages, so its session expires.
	Withdrawn
)

// unflushedMax is the number of raft responses waiting for a flush from which responses that raft
// repeats are dropped. While a flush hangs, every heartbeat would otherwise add one.
const unflushedMax = 4096

var errStalled = fmt.Errorf("this node's disk has stalled, or its network is faulty: %w", ErrNoQuorum)

// withdrawal is the state of Ensemble.Participate. It filters the messages to other nodes.
type withdrawal struct {
	Transport
	level     atomic.Int32  // a Participation; set by the raft loop
	resigning atomic.Bool   // raft messages pass until the leadership transfer ends
	steps     atomic.Uint32 // incremented at the start and the end of each step
	renewAt   time.Duration // when to renew the node's session; used only by the raft loop
}

func (w *withdrawal) active() bool { return Participation(w.level.Load()) != Participating }

// Send implements Transport.
func (w *withdrawal) Send(to uint64, message []byte, urgent bool) {
	level := Participation(w.level.Load())
	if level == Participating || w.resigning.Load() || level == SessionOnly && message[0] != frameRaft {
		w.Transport.Send(to, message, urgent)
	}
}

// ignores reports whether an incoming message must be dropped. Heartbeats pass, so that the node
// knows the leader.
func (w *withdrawal) ignores(m *pb.Message) bool {
	return w.active() && (m.GetType() == pb.MsgApp || m.GetType() == pb.MsgTimeoutNow)
}

// Participate changes the extent to which this node takes part in the ensemble. A leader that
// withdraws first transfers its leadership. A node that returns serves once it has caught up.
func (e *Ensemble) Participate(p Participation) {
	e.onLoop(func(o *owner) {
		w := &e.withdrawal
		was := Participation(w.level.Swap(int32(p)))
		if was != p {
			o.reads.requeue() // an earlier read index does not show that the tree is current
		}
		if was == Participating && p != Participating {
			w.resigning.Store(true)
			o.elections.resign(func() { w.resigning.Store(false) })
		}
	})
}

// stayWithdrawn runs in each step of the raft loop.
func (o *owner) stayWithdrawn() {
	w := &o.e.withdrawal
	if !w.active() {
		return
	}
	o.stopServing(errStalled) // repeated, because a leader change holds writes that can never resolve
	if o.raft.Follows() && o.now.Mono >= w.renewAt {
		w.renewAt = o.now.Mono + reportInterval
		w.Send(o.raft.Leader(), []byte{frameTouched}, true) // see renewSession
	}
}

// CurrentStep identifies the step that the raft loop is running, and is 0 between steps. A result
// that does not change means that the loop is blocked.
func (e *Ensemble) CurrentStep() uint32 {
	n := e.withdrawal.steps.Load()
	return n * (n % 2)
}

// Disconnect stops serving clients on behalf of a blocked raft loop, which cannot report their
// activity to the leader. They can then move to another node before their sessions expire. The node
// serves again once the loop has resumed and caught up.
//
// It does nothing while the tree is locked, so the caller must repeat it. If the loop itself holds
// the lock, clients get no responses to their pings, and move for that reason.
func (e *Ensemble) Disconnect() {
	if !e.mu.TryLock() {
		return
	}
	defer e.mu.Unlock()
	if !e.endServing() {
		return
	}
	e.killAllLocked(errStalled)
	e.onLoop(func(o *owner) {
		o.reads.requeue()
		o.stopServing(errStalled)
	})
}

// withoutRepeatable removes the responses whose loss raft tolerates.
func (f *flushes) withoutRepeatable(responses []*pb.Message) []*pb.Message {
	return slices.DeleteFunc(responses, func(m *pb.Message) bool {
		return m.GetTo() != f.raft.ID || m.GetType() == pb.MsgPreVoteResp
	})
}
