package ensemble

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// removePending removes an in-flight proposal and returns it, or nil if there is none.
func (w *writes) removePending(from origin) *proposal {
	p := w.pending[from]
	if p == nil {
		return nil
	}
	delete(w.pending, from)
	w.pendingBytes -= p.bytes
	w.pendingGrowth -= p.growth
	return p
}

// complete delivers the outcome of a proposal to its caller.
func (w *writes) complete(p *proposal, outcome znode.Outcome) {
	// The leader's own reconfig must not wait: raft's membership changes only after it has completed.
	if !p.own && p.write.Entry.Kind == znode.KindReconfig && outcome.Err == jute.OK && len(p.write.Entry.Data) > 0 && !w.settled(0) {
		w.settling = append(w.settling, settling{p, outcome, w.now.Mono})
		return
	}
	if p.grant == nil {
		w.finish(p, outcome)
		return
	}
	if outcome.Err != jute.OK {
		p.grant(Grant{}, fmt.Errorf("create a session: %w", outcome.Err))
		return
	}
	p.grant(Grant{Session: outcome.Session, Password: w.e.tree.Password(outcome.Session), TimeoutMs: p.write.Entry.TimeoutMs}, nil)
}

// finish calls the proposal's done callback with the outcome. The caller holds the write lock.
func (w *writes) finish(p *proposal, outcome znode.Outcome) {
	p.done(Applied{
		Outcome: outcome, Tree: w.e.tree, Watches: w.e.watches, Handed: max(p.offered, p.sent), Kept: p.kept, At: w.now.Mono,
	}, nil)
}

// settling is a reconfig request that has been applied to the tree but not answered yet. The
// response is delayed until raft's voter set has followed, which takes separate raft configuration
// changes. The operator may then stop any server that the new configuration can spare.
type settling struct {
	p       *proposal
	outcome znode.Outcome
	since   time.Duration
}

// settleMax is the longest time that the response to a reconfig waits for the matching raft
// configuration change.
const settleMax = 10 * time.Second

// settled reports whether the response to a reconfig is due after the given wait.
func (w *writes) settled(waited time.Duration) bool {
	switch {
	case waited >= settleMax:
		return true
	case !w.members.Settled():
		return false
	}
	// Only the leader knows whether a future voter is online, so other nodes wait just briefly.
	return !w.members.Promoting() || !w.raft.Leads() && waited >= promotionMax
}

// respondToSettled sends the responses to reconfig requests that were waiting for raft's voter set
// to change, if that change has happened or the wait has timed out. If the argument is true, it
// sends all such responses regardless.
func (w *writes) respondToSettled(all bool) {
	if len(w.settling) == 0 {
		return
	}
	w.e.mu.Lock()
	defer w.e.mu.Unlock()
	w.settling = slices.DeleteFunc(w.settling, func(s settling) bool {
		if !all && !w.settled(w.now.Mono-s.since) {
			return false
		}
		w.finish(s.p, s.outcome)
		return true
	})
}

// decline tells the originator of a write that the write was not proposed.
func (w *writes) decline(p *proposal, err error) {
	if p.from.nodeID == w.e.cfg.NodeID {
		w.abandon(p, err)
		return
	}
	w.refuseForward(p.from, err)
}

// abandon fails a write from this node that was not applied, or whose outcome is unknown. The
// client's connection will be closed, and the connection's further writes are rejected so that they
// cannot overtake the failed write. Until it closes, the connection stays attached to its session:
// it still receives responses to earlier requests, and is closed as usual when the session ends or
// the node stops.
//
// ErrTreeFull is an exception: that error fails only the one write and leaves the connection
// usable.
func (w *writes) abandon(p *proposal, err error) {
	if p.write.From != nil && !errors.Is(err, ErrTreeFull) {
		w.e.mu.Lock()
		if a := w.e.attached[p.write.session()]; a != nil && a.out == p.write.From {
			a.refused = true
		}
		w.e.mu.Unlock()
	}
	p.done(Applied{}, err)
}

// failPending fails this node's in-flight writes in order of arrival. Writes that other nodes
// forwarded here are dropped without a response, because those nodes detect the loss of the leader
// themselves.
func (w *writes) failPending(err error) {
	mine := make([]*proposal, 0, len(w.pending))
	for from, p := range w.pending {
		w.removePending(from)
		if from.nodeID == w.e.cfg.NodeID {
			mine = append(mine, p)
		}
	}
	slices.SortFunc(mine, func(a, b *proposal) int { return cmp.Compare(a.from.request, b.from.request) })
	for _, p := range mine {
		w.abandon(p, err)
	}
	w.gathered = nil
	w.gathering.startBatch()
	w.up.forget()
}
