package ensemble

import (
	"cmp"
	"slices"
	"time"

	"cairn/engine/ensemble/znode"
)

// held tracks this node's writes whose outcome is not known yet: they were forwarded to a leader
// that became unreachable, or this node proposed them before it lost leadership. Their clients stay
// connected, and later writes queue behind them. A held write is resolved in one of four ways:
//
//   - The write is committed and applied, which gives its outcome.
//   - An entry of a later term is applied. No earlier entry can be committed after that, so the
//     remaining writes were lost and are proposed again.
//   - The same leader becomes reachable again. This node sends it a barrier (a no-op write) on a
//     new stream, and the leader then rejects anything from the old stream. The writes that remain
//     when the barrier is applied were lost, and are proposed again.
//   - There is no leader for too long, or forwardWaitMax passes. The write fails with ErrUncertain.
type held struct {
	waiting []origin // the held writes in arrival order; may include completed ones
	term    uint64   // latest term in which a held write was forwarded or proposed
	since   time.Duration
	// barrier is a generation counter for barriers, the no-op writes that reveal whether forwarded
	// writes were lost. Incrementing it invalidates the no-op in flight, which says nothing about
	// writes whose outcome became unknown after it was sent.
	barrier uint64
	next    time.Duration // earliest time for the next barrier
	over    bool          // the writes still held are known to be lost
}

// barrierPause is the minimum time between two barriers, the no-op writes that reveal whether
// forwarded writes were lost.
const barrierPause = 250 * time.Millisecond

// hold is called with writes whose outcome became unknown because contact with their leader was
// lost. It keeps client writes pending until their outcome is known or they can be retried safely.
// Internal writes and reconfigs fail with ErrUncertain instead, because the next leader must decide
// on them again.
func (w *writes) hold(waiting []origin, term uint64) {
	h := &w.held
	if !w.holding() {
		h.since, h.next = w.now.Mono, 0
	}
	var failed []*proposal
	for _, from := range waiting {
		switch p := w.pending[from]; {
		case p == nil:
		case p.holdable():
			h.waiting = append(h.waiting, from)
		default:
			failed = append(failed, w.removePending(from))
		}
	}
	h.term = max(h.term, term)
	// Invalidate the no-op write in flight, if any. It was sent too early to reveal whether these
	// writes were lost.
	h.barrier++
	h.over = false
	for _, p := range failed {
		w.abandon(p, ErrUncertain)
	}
}

// accept proposes a client's write. If earlier writes are still waiting for a leader or for a
// retry, it queues the write behind them, so that each session's writes stay in order.
func (w *writes) accept(p *proposal) {
	if !w.holding() && len(w.parked) == 0 {
		w.propose(p)
		return
	}
	if err := w.admit(p); err != nil {
		w.abandon(p, err)
		return
	}
	p.from.nodeID = w.e.cfg.NodeID
	w.park(p)
}

// holdable reports whether a write can safely be proposed again. A reconfig cannot, because the
// leader rewrites its entry.
func (p *proposal) holdable() bool {
	return (p.write.From != nil || p.grant != nil) && p.write.Entry.Kind != znode.KindReconfig
}

// holding reports whether any write still has an unknown outcome after contact with its leader was
// lost. It first drops completed writes from the queue.
func (w *writes) holding() bool {
	h := &w.held
	for len(h.waiting) > 0 && w.pending[h.waiting[0]] == nil {
		h.waiting = h.waiting[1:]
	}
	return len(h.waiting) > 0
}

// passed is called with the term of each applied entry. Once an entry of a later term is applied,
// no further entry of an earlier term can be committed. So any write from an earlier term that
// still has no outcome was lost.
func (h *held) passed(term uint64) { h.over = h.over || len(h.waiting) > 0 && term > h.term }

// resolveHeld deals with the writes whose outcome is unknown. It retries them if they are known to
// be lost, and fails them if they have timed out. Otherwise it may send the leader a no-op write to
// find out whether they were lost.
func (w *writes) resolveHeld() {
	h := &w.held
	switch {
	case !w.holding():
		h.over = false
	case h.over:
		w.release()
	case w.now.Mono-h.since >= w.e.extend(forwardWaitMax):
		w.giveUp()
	case w.raft.Follows() && w.now.Mono >= h.next && w.term == h.term:
		w.sendBarrier()
	}
}

// release is called once it is certain that the writes with an unknown outcome were lost and can
// never be committed. It queues them to be proposed again. Each write gets a new request id, so
// late responses to the first attempt are ignored.
func (w *writes) release() {
	var lost []*proposal
	for _, from := range w.held.waiting {
		if p := w.removePending(from); p != nil && w.overtaken(p) {
			w.abandon(p, ErrUncertain)
		} else if p != nil {
			p.sent, p.growth, p.bytes = 0, 0, int64(entrySize(&p.write.Entry))
			w.pendingBytes += p.bytes
			lost = append(lost, p)
		}
	}
	w.held = held{barrier: w.held.barrier + 1}
	w.parked = append(lost, w.parked...)
	w.again = true
}

// overtaken reports whether a later write of the same session was already applied. Retrying p would
// then reorder the session's writes. This happens only under a leader with an older build: a
// current leader that drops a forwarded write also rejects the later writes from the same
// follower's stream.
func (w *writes) overtaken(p *proposal) bool {
	w.e.mu.RLock()
	defer w.e.mu.RUnlock()
	a := w.e.attached[p.write.session()]
	return a != nil && a.applied > p.from.request
}

// giveUp fails, with ErrUncertain, all writes whose outcome has been unknown since contact with
// their leader was lost.
func (w *writes) giveUp() {
	if !w.holding() {
		return
	}
	waiting := w.held.waiting
	w.held = held{barrier: w.held.barrier + 1}
	for _, from := range waiting {
		if p := w.removePending(from); p != nil {
			w.abandon(p, ErrUncertain)
		}
	}
	w.again = true
}

// sendBarrier forwards a no-op write to the leader, to find out whether earlier forwarded writes
// were lost. The leader never proposes those writes after the no-op. So an earlier write that still
// has no outcome when the no-op is applied was lost.
func (w *writes) sendBarrier() {
	h := &w.held
	h.next = w.now.Mono + barrierPause
	generation := h.barrier
	p := &proposal{
		write: Write{Entry: znode.Entry{Kind: znode.KindNoop, Flags: znode.FlagInternal}},
		from:  origin{w.e.cfg.NodeID, w.incarnation, w.nextRequest},
		done: func(_ Applied, err error) {
			w.held.over = w.held.over || err == nil && generation == w.held.barrier
		},
	}
	w.nextRequest++
	if err := w.forward(p); err != nil {
		panic(err) // unreachable: a no-op cannot exceed the size limit
	}
}

// holdProposed is called when this node loses leadership. The writes of its own clients stay
// pending until their outcome is known. Writes forwarded by other nodes are dropped, because those
// nodes keep track of them.
func (w *writes) holdProposed() {
	mine := make([]origin, 0, len(w.pending))
	for from := range w.pending {
		if from.nodeID == w.e.cfg.NodeID {
			mine = append(mine, from)
		} else {
			w.removePending(from)
		}
	}
	slices.SortFunc(mine, func(a, b origin) int { return cmp.Compare(a.request, b.request) })
	w.gathered = nil
	w.gathering.startBatch()
	w.hold(mine, w.ledTerm)
}
