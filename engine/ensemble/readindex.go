package ensemble

import (
	"encoding/binary"
	"fmt"

	"go.etcd.io/raft/v3"
)

// reads batches ReadIndex calls. Only one read index request is outstanding in raft at a time. All
// calls that arrive in the meantime share the next request.
type reads struct {
	*loop
	// fresh is true if the tree has caught up with a read index since this node started or last
	// stopped serving. The node serves clients only while fresh is true.
	fresh bool

	next        []func(uint64, error) // callers waiting for the next request
	outstanding []func(uint64, error) // callers that share the outstanding request
	context     uint64                // id of the outstanding request, or 0
	count       uint64
	waited      int    // ticks since the request was last sent
	index       uint64 // the read index from raft; valid if known is set
	known       bool

	promotion promotionWait
}

// waiting returns the number of waiting callers.
func (r *reads) waiting() int { return len(r.next) + len(r.outstanding) }

// add queues a caller for the next read index request.
func (r *reads) add(done func(uint64, error)) {
	if r.waiting() >= r.e.cfg.Limits.ReadIndexesMax {
		done(0, fmt.Errorf("too many read index requests are waiting (%d): %w", r.waiting(), ErrFull))
		return
	}
	r.next = append(r.next, done)
}

// request issues a read index request if a request is needed and a leader is known. A leader first
// waits until it has applied an entry of its own term. Without that wait, raft would answer a sole
// voter immediately, with a commit index that may be stale after a restart.
func (r *reads) request() {
	if r.context != 0 || len(r.next) == 0 && r.fresh || r.promotion.running(r.loop) {
		return
	}
	leads := r.raft.Leads()
	if leads && !r.raft.Ready || !leads && r.raft.Lead == raft.None {
		return
	}
	r.count++
	r.context, r.known = r.count, false
	r.outstanding, r.next = r.next, nil
	r.send()
}

// send sends the outstanding request, if there is one. A retry has the same id, so that a slow
// response to an earlier attempt still counts.
func (r *reads) send() {
	if r.context == 0 || r.known {
		return
	}
	r.waited = 0
	r.node.ReadIndex(binary.BigEndian.AppendUint64(nil, r.context))
}

// tick retries a request that has timed out. Raft silently drops requests when the leader changes.
func (r *reads) tick() {
	if r.waited++; r.waited >= readRetryTicks {
		r.send()
	}
}

// again requeues the callers of the outstanding request after a leader change.
func (r *reads) again() {
	r.promotion.until = 0 // the next leader gets the full time
	if r.context != 0 && !r.known {
		r.requeue()
	}
}

// requeue drops the outstanding request. Its callers wait for the next one.
func (r *reads) requeue() {
	r.next = append(r.outstanding, r.next...)
	r.outstanding, r.context = nil, 0
}

// confirmed records the read index returned by raft.
func (r *reads) confirmed(context []byte, index uint64) {
	if len(context) == 8 && binary.BigEndian.Uint64(context) == r.context && !r.known {
		r.index, r.known = index, true
	}
}

// due completes the outstanding read index request and returns the callbacks that wait for it. It
// returns false until all of these hold:
//
//   - This node has applied the log up to the read index.
//   - The tree contains the secret from which session passwords are derived. Callers use ReadIndex
//     to wait until the node serves clients, and the node cannot serve sessions without that
//     secret.
//   - This node is not waiting for its promotion, and has not withdrawn.
func (r *reads) due() (requested []func(uint64, error), ok bool) {
	if r.context == 0 || !r.known || r.applied < r.index || !r.e.tree.HasSecret() || r.e.withdrawal.active() {
		return nil, false
	}
	if r.promotion.begin(r.loop) {
		r.requeue() // the read index would be stale after the wait
		return nil, false
	}
	requested = r.outstanding
	r.outstanding, r.context = nil, 0
	r.fresh, r.promotion.over = true, true
	r.members.Comparison.CaughtUp()
	return requested, true
}

// completeReads completes the ReadIndex calls whose index has been applied. It starts serving
// clients before it runs the callbacks, because callers use ReadIndex to wait until the node is
// serving.
func (o *owner) completeReads() {
	requested, ok := o.reads.due()
	if !ok {
		return
	}
	index := o.reads.index
	o.again = true
	o.serve()
	for _, done := range requested {
		done(index, nil)
	}
}

// fail fails all waiting reads with err.
func (r *reads) fail(err error) {
	waiting := append(r.outstanding, r.next...)
	r.outstanding, r.next, r.context = nil, nil, 0
	for _, done := range waiting {
		done(0, err)
	}
}
