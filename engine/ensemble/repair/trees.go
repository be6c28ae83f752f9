package repair

import (
	"slices"
	"time"

	"cairn/engine/ensemble/membership"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/znode"
)

// Trees compares the members' trees, and directs the repair if this node's tree has diverged
// through a bug or memory corruption:
//
//  1. Every DigestEvery entries, each node records its tree's digest (Note) and sends it to the
//     leader.
//  2. The leader compares the digests (ReportDigest, Compare), and notifies any node that has
//     diverged. If the leader itself has diverged, it transfers leadership.
//  3. The diverged node stops serving (Distrust), and repeatedly requests a snapshot from the
//     leader (Wants).
//  4. The node applies its own later log entries to the received snapshot, and replaces its tree
//     with the result (Heal). Raft is not involved, because the log does not change.
type Trees struct {
	server uint64
	raft   *membership.Raft

	own        digests
	poll       poll
	divergence *divergence // nil unless this node's tree has diverged
}

// divergence is the repair state of a node whose tree has diverged.
type divergence struct {
	want        Want
	nextRequest time.Duration
	noted       bool // the divergence is recorded on disk
	came        *Snapshot
	installed   raftlog.SnapshotID // a snapshot that raft has installed in the meantime
}

// Want is the request for a snapshot that a node sends to the leader after its tree has diverged
// from the other nodes' trees.
type Want struct {
	// Index is the raft index at which the divergence was detected, and Right is the correct tree
	// digest at that index. Both are 0 after a restart.
	Index, Right uint64
	// Least is the lowest snapshot index that the requester can use. None of the requester's own
	// snapshots is newer than this index, and the requester still has the entries after this index
	// in memory, to replay them on the snapshot.
	Least uint64
}

// Snapshot is a tree received from another node. It is both on disk and in memory.
type Snapshot struct {
	Meta raftlog.SnapshotMeta
	Tree *znode.Tree
}

// NewTrees returns a Trees with no recorded digests.
func NewTrees(server uint64, raft *membership.Raft) *Trees { return &Trees{server: server, raft: raft} }

// Due reports whether to record a digest (checksum) of the tree after applying the entry at index.
func (t *Trees) Due(index uint64) bool { return digestDue(index) && t.divergence == nil }

// Note records the digest of this node's tree at a raft index.
func (t *Trees) Note(index, digest uint64) {
	t.own.note(index, digest)
	if t.raft.Leads() {
		t.poll.record(t.raft.Now, index, t.server, digest)
	}
}

// Last returns this node's latest digest, for sending to the leader.
func (t *Trees) Last() (index, digest uint64, ok bool) {
	index, digest, ok = t.own.latest()
	return index, digest, ok && t.divergence == nil
}

// Differs reports whether this node's own digest at index differs from the given digest. It returns
// false if this node has no digest for that index.
func (t *Trees) Differs(index, digest uint64) bool {
	own, ok := t.own.at(index)
	return ok && own != digest
}

// ReportDigest runs on the leader, and stores a tree digest that a member has reported. The applied
// argument is the leader's applied index.
func (t *Trees) ReportDigest(server, index, digest, applied uint64) {
	if !t.raft.Leads() || t.divergence != nil || !t.raft.Has(server) || !digestDue(index) || index > applied+DigestEvery {
		return
	}
	if own, ok := t.own.at(index); ok {
		// Add the leader's own digest to the comparison. It is missing there if it was taken before
		// this node became the leader.
		t.poll.record(t.raft.Now, index, t.server, own)
	}
	t.poll.record(t.raft.Now, index, server, digest)
}

// Open reports whether the members have reported tree digests that the Compare method has yet to
// compare.
func (t *Trees) Open() bool { return t.poll.open }

// Compare runs on the leader. It compares the reported tree digests and returns the members whose
// trees have diverged. If the leader itself is among them, the list ends with the leader, which
// must step down. The next leader finds the remaining members.
func (t *Trees) Compare() []Finding {
	if !t.poll.open || !t.raft.Leads() || t.divergence != nil {
		return nil
	}
	found := t.poll.step(t.raft.Now, t.server, t.raft.Voters())
	if self := slices.IndexFunc(found, func(f Finding) bool { return f.Server == t.server }); self >= 0 {
		return found[:self+1]
	}
	return found
}

// ChangeRole is called when this node's role or the leader has changed. It discards the tree
// digests that other members reported.
func (t *Trees) ChangeRole() { t.poll = poll{} }

// AcceptsDivergence reports whether to act on a message that says that this node's tree has
// diverged. The message must come from the leader, and must still apply: this node's tree may have
// been replaced since the message was sent.
func (t *Trees) AcceptsDivergence(server, index, right uint64) bool {
	return server == t.raft.Leader() && t.divergence == nil && t.Differs(index, right)
}

// Digest returns this node's digest at index. The result is meaningless if none is recorded there.
func (t *Trees) Digest(index uint64) uint64 {
	digest, _ := t.own.at(index)
	return digest
}

// Distrust marks this node's tree as diverged. The noted argument is true if the divergence is
// already recorded on disk.
func (t *Trees) Distrust(index, right, applied uint64, noted bool) {
	t.divergence = &divergence{want: Want{Index: index, Right: right, Least: applied}, noted: noted}
}

// Noted is called once the divergence of this node's tree has been recorded on disk.
func (t *Trees) Noted() {
	if t.divergence != nil {
		t.divergence.noted = true
	}
}

// Wants returns the request for a snapshot that this node should send to the leader, if its tree
// has diverged and a request is due. The request is repeated after the given pause, because the
// leader may not have a usable snapshot yet.
func (t *Trees) Wants(pause time.Duration) (w Want, due bool) {
	d := t.divergence
	if d == nil || d.came != nil || !t.raft.Follows() || t.raft.Now < d.nextRequest {
		return w, false
	}
	d.nextRequest = t.raft.Now + pause
	return d.want, true
}

// Came is called when the snapshot that this node requested to replace its diverged tree has
// arrived.
func (t *Trees) Came(s *Snapshot) {
	if d := t.divergence; d != nil && s.Meta.Index >= d.want.Least {
		d.came = s
	}
}

// Useless discards a received snapshot that is too old to be brought up to date from the in-memory
// log. The next call to Wants requests a newer snapshot.
func (t *Trees) Useless(applied uint64) {
	d := t.divergence
	d.came, d.want.Least, d.nextRequest = nil, applied, 0
}

// Installed is called when raft has replaced this node's tree with a snapshot.
func (t *Trees) Installed(id raftlog.SnapshotID) {
	if t.own = (digests{}); t.divergence != nil {
		t.divergence.came, t.divergence.installed = nil, id
	}
}

// Heal returns the received snapshot that replaces the diverged tree, once this node's applied
// index has reached the snapshot's index. If raft has installed another snapshot in the meantime,
// Heal returns that snapshot's id instead.
func (t *Trees) Heal(applied uint64) (came *Snapshot, installed raftlog.SnapshotID) {
	switch d := t.divergence; {
	case d == nil || !d.noted:
	case d.installed.Index > 0:
		return nil, d.installed
	case d.came != nil && applied >= d.came.Meta.Index:
		return d.came, installed
	}
	return nil, installed
}

// CountsAlone reports whether this node's tree has diverged but the node is now the only voter, so
// that no other tree can take precedence.
func (t *Trees) CountsAlone() bool {
	return t.divergence != nil && t.divergence.noted && t.raft.VotesAlone()
}

// Trust marks this node's tree as no longer diverged, and discards all recorded digests.
func (t *Trees) Trust() { t.own, t.poll, t.divergence = digests{}, poll{}, nil }
