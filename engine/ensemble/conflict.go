package ensemble

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/repair"
	"cairn/engine/ensemble/znode"
)

// If a voter loses entries while the only other voter that has them is absent, the ensemble can
// continue without them (see membership/compare.go). The member that still has those entries has then
// diverged. Raft does not expect that: it would acknowledge the leader's entries without having them,
// or replace them with a snapshot. So the leader's messages are checked before raft sees them:
//
//  1. If an append or a snapshot contradicts an entry that this node has committed, the node stops
//     serving, and ignores that leader. It does not vote for it again either.
//  2. It asks the leader whether it has committed an entry of its own term. This node has
//     acknowledged none, so that proves that a majority has the leader's history. Without that proof,
//     a single node could make all others give up their logs.
//  3. It quarantines its log and snapshots, rejoins as a new member, and reports the lost entries.
//
// A leader that counts on entries which this node has forgotten (checkHeartbeat) is ignored too. If it
// keeps its quorum, this node rejoins. Otherwise the next leader counts on nothing, and this node
// keeps its log and its vote, without which there would be no quorum.

// ErrDiverged means that this node has committed entries that the other nodes have lost.
var ErrDiverged = membership.ErrDiverged

// confirmTicks is the interval, in heartbeats, at which a node asks a leader that contradicts it
// whether that leader has a majority.
const confirmTicks = 4

// conflicts detects a leader whose log contradicts this node's committed entries.
type conflicts struct {
	*loop
	elections   *elections
	reads       *reads
	stopServing func(reason error)

	committed uint64    // the commit index in the last appended hard state
	open      *conflict // nil unless a leader contradicts this node
}

// conflict is a contradiction between this node's log and a leader.
type conflict struct {
	kind         quorum.IncidentKind
	cause        error
	leader, term uint64 // the leader's raft id and term
	first, last  uint64 // committed entries that only one of the two has
	inFlight     bool
	requestAt    time.Duration
}

// admits reports whether raft may see a message. The second argument is the snapshot that came with
// the message, if any.
func (c *conflicts) admits(m *pb.Message, in *repair.Snapshot) bool {
	if c.ignores(m) {
		return false
	}
	if m.GetTerm() < c.term {
		return true // a deposed leader may have any entries, and raft rejects it
	}
	open := c.conflictWith(m, in)
	if open == nil {
		return true
	}
	c.e.deps.Observer.Log.Error("this node's log contradicts the leader; not serving until a majority has decided", "reason", open.cause)
	open.leader, open.term, c.open = m.GetFrom(), m.GetTerm(), open
	if open.kind == quorum.IncidentRolledBack {
		c.members.Incidents.Report(open.kind, open.first, open.last, "") // true whether or not this node rejoins
	} else {
		c.members.Comparison.Disregard(quorum.ServerOf(m.GetFrom()))
	}
	c.stopServing(errors.Join(ErrNoQuorum, open.cause))
	c.reads.requeue()
	c.elections.forget(quorum.ServerOf(m.GetFrom()))
	return false
}

// conflictWith returns the conflict that a message from the leader reveals, or nil.
func (c *conflicts) conflictWith(m *pb.Message, in *repair.Snapshot) *conflict {
	if err := c.elections.checkHeartbeat(m); err != nil {
		// This leader has committed entries with this node's help, so only time shows that it has a
		// quorum without this node.
		requestAt := c.now.Mono + ledTicks*c.e.cfg.HeartbeatInterval
		return &conflict{kind: quorum.IncidentRolledBack, cause: err, first: c.raft.Log.Last() + 1, last: m.GetCommit(), requestAt: requestAt}
	}
	first, found := c.find(m, in)
	if !found {
		return nil
	}
	last := c.committed
	cause := fmt.Errorf("%w: node %d, the leader in term %d, does not have the entries %d to %d", ErrDiverged, quorum.ServerOf(m.GetFrom()), m.GetTerm(), first, last)
	return &conflict{kind: quorum.IncidentDiverged, cause: cause, first: first, last: last}
}

func (c *conflicts) ignores(m *pb.Message) bool {
	if open := c.open; open != nil && m.GetFrom() == open.leader {
		// If the same node leads a later term, its log is compared again.
		campaigns := m.GetType() == pb.MsgVote || m.GetType() == pb.MsgPreVote
		if m.GetTerm() <= open.term || (campaigns && open.kind == quorum.IncidentDiverged) {
			return true
		}
	}
	// A read index can overtake the leader's first append. If this node seems to have reached it
	// without an entry of the leader's term, the tree may be from another history. The request is
	// repeated.
	return m.GetType() == pb.MsgReadIndexResp && m.GetIndex() <= c.committed && c.termAt(c.committed) < m.GetTerm()
}

// find returns the first committed entry that a message from the leader is known to contradict.
func (c *conflicts) find(m *pb.Message, in *repair.Snapshot) (index uint64, found bool) {
	if in != nil {
		if first, excluded := forksIn(in.Tree).Excludes(c.committed, c.termAt(c.committed)); excluded {
			return first, true
		}
		return min(in.Meta.Index, c.committed), c.contradicts(in.Meta.Index, in.Meta.Term)
	}
	if m.GetType() != pb.MsgApp {
		return 0, false
	}
	if c.contradicts(m.GetIndex(), m.GetLogTerm()) {
		return min(m.GetIndex(), c.committed), true
	}
	for _, e := range m.GetEntries() {
		if e.GetIndex() > c.committed {
			break
		}
		if c.contradicts(e.GetIndex(), e.GetTerm()) || c.otherData(e) {
			return e.GetIndex(), true
		}
	}
	return 0, false
}

// contradicts reports whether a log with the given entry cannot contain this node's committed
// entries. Terms never decrease along a log, which gives bounds outside the entries in memory.
func (c *conflicts) contradicts(index, term uint64) bool {
	first, _ := c.disk.FirstIndex() // in-memory storage cannot fail
	switch {
	case index > c.committed:
		return term < c.termAt(c.committed)
	case index < first-1:
		return term > c.termAt(first-1)
	}
	return term != c.termAt(index)
}

// otherData reports whether this node has different data under the entry's index and term. That
// takes two leaders in one term, which a voter that has forgotten its vote can elect.
func (c *conflicts) otherData(e *pb.Entry) bool {
	first, _ := c.disk.FirstIndex()
	if e.GetIndex() < first {
		return false
	}
	own, err := c.disk.Entries(e.GetIndex(), e.GetIndex()+1, math.MaxUint64)
	return err == nil && !bytes.Equal(own[0].GetData(), e.GetData())
}

// termAt returns the term of an entry, or 0 if the entry is not in memory.
func (l *loop) termAt(index uint64) uint64 {
	term, _ := l.disk.Term(index)
	return term
}

// resolve ends an open conflict: this node rejoins if the leader has a majority, and continues if
// its own history has been extended.
func (c *conflicts) resolve() {
	open := c.open
	switch {
	case open == nil:
	case c.committed > open.last:
		c.open = nil
	case c.e.deps.Request == nil:
		c.failLater(open.cause)
	case !open.inFlight && c.now.Mono >= open.requestAt:
		open.inFlight = true
		e, server := c.e, quorum.ServerOf(open.leader)
		e.deps.Request(server, c.members.Comparison.LogRequest(server), func(b []byte, err error) {
			e.onLoop(func(o *owner) { o.do(c.onResponse(open, b, err)) })
		})
	}
}

func (c *conflicts) onResponse(open *conflict, response []byte, err error) membership.Action {
	open.inFlight, open.requestAt = false, c.now.Mono+confirmTicks*c.e.cfg.HeartbeatInterval
	if err != nil || c.open != open || c.committed > open.last || !c.members.Comparison.LeadsInTerm(response, open.term) {
		return membership.Action{}
	}
	c.members.Incidents.Report(open.kind, open.first, open.last, "")
	return c.members.RejoinCorrupt(open.cause)
}

// problem explains an open conflict to operators, or returns "".
func (c *conflicts) problem() string {
	if c.open == nil {
		return ""
	}
	return c.open.cause.Error() + "; if this lasts, start all nodes"
}

// divergedAtStart reports whether a received snapshot, which the log had not recorded when the node
// stopped, contradicts the log's committed entries. It returns the first entry known to be lost.
func divergedAtStart(r *raftlog.Recovered, tree *znode.Tree) (first uint64, diverged bool) {
	if r.Superseded.Index == 0 {
		return 0, false
	}
	if first, excluded := forksIn(tree).Excludes(r.Superseded.Index, r.Superseded.Term); excluded {
		return first, true
	}
	return r.Snapshot.Index, r.Superseded.Index >= r.Snapshot.Index
}

// abandonDiverged closes a log that has diverged, and marks it for quarantine.
func abandonDiverged(cfg Config, log *raftlog.Log, r *raftlog.Recovered, first uint64, disk *membership.Disk) error {
	cause := fmt.Errorf("%w: the leader's snapshot %d contradicts the entries %d to %d", ErrDiverged, r.Snapshot.Index, first, r.Superseded.Index)
	if err := log.Close(); err != nil || disk.Name == "" {
		return errors.Join(cause, err)
	}
	return disk.Diverged(cfg.NodeID, first, r.Superseded.Index, cause)
}
