package ensemble

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/repair"
	"cairn/engine/ensemble/znode"
)

// errUnwanted rejects a snapshot that was sent to replace a diverged tree, if this node did not
// request the snapshot or no longer needs it.
var errUnwanted = errors.New("this node has not requested a replacement snapshot")

// requestTreeTicks is the number of heartbeats after which a node with a diverged tree asks the
// leader for a snapshot again. The request is repeated because the leader may not have a usable
// snapshot yet.
const requestTreeTicks = 4

// repairTree takes the next step in replacing this node's tree with the leader's, if the tree has
// diverged from the other nodes' trees (see repair.Trees).
func (o *owner) repairTree() {
	if !o.diverged() {
		return
	}
	if o.raft.Leads() && !o.writes.paused {
		// A node with a diverged tree must not be the leader, so keep trying to transfer
		// leadership.
		o.elections.resign(func() {})
	}
	if o.trees.CountsAlone() && !o.snap.running {
		o.trustAlone()
	}
	if want, due := o.trees.Wants(requestTreeTicks * o.e.cfg.HeartbeatInterval); due {
		o.e.deps.Transport.Send(o.raft.Leader(), words(frameSnapshotRequest, want.Index, want.Right, want.Least), false)
	}
	if !o.snap.running { // otherwise, wait for the snapshot write in progress to end
		o.exchange()
	}
}

// onSnapshotRequest handles a snapshot request from a member whose tree has diverged. If the
// snapshot cannot be sent now, the request is dropped, and the member retries.
func (o *owner) onSnapshotRequest(nodeID uint64, f *peerFrame) {
	if !o.raft.Ready || !o.raft.Has(nodeID) {
		return
	}
	if _, under := o.disk.sending[nodeID]; under {
		return
	}
	if o.trees.Differs(f.index, f.digest) {
		o.e.deps.Observer.Log.Error("cannot send a replacement tree: this node's tree digest differs from the digest that the requesting member expects", "node", nodeID, "index", f.index)
		return
	}
	if latest := o.disk.latest; latest.Index > 0 && latest.Index >= f.least {
		o.disk.sending[nodeID] = raft.None // marks a transfer that raft did not start
		o.e.deps.Transport.SendSnapshot(nodeID, latest.Index, words(frameTree, latest.Index, latest.Term))
		return
	}
	o.disk.wanted = o.disk.wanted || o.applied >= f.least
}

// snapshotHead is the metadata that accompanies a snapshot file.
type snapshotHead struct {
	id   raftlog.SnapshotID
	raft *pb.Message // nil if the snapshot replaces a diverged tree and bypasses raft
}

// decodeHead decodes and validates the message that accompanies a snapshot file: either a raft
// message, or frameTree with an index and a term.
func (e *Ensemble) decodeHead(from uint64, b []byte) (h snapshotHead, err error) {
	switch {
	case len(b) == 0 || len(b) > MessageBytesMax(e.cfg.Limits):
		return h, fmt.Errorf("invalid snapshot message size %d from node %d: %w", len(b), from, ErrTooLarge)
	case b[0] == frameTree && len(b) == 1+2*8:
		if !e.wantsTree.Load() {
			return h, fmt.Errorf("snapshot from node %d: %w", from, errUnwanted)
		}
		h.id = raftlog.SnapshotID{Index: binary.BigEndian.Uint64(b[1:]), Term: binary.BigEndian.Uint64(b[9:])}
	case b[0] == frameRaft:
		if h.raft, err = e.decodeRaft(from, b[1:]); err != nil {
			return h, err
		}
		if h.raft.GetType() != pb.MsgSnap {
			return h, fmt.Errorf("unexpected raft message type %v from node %d with a snapshot file", h.raft.GetType(), from)
		}
		if h.raft.GetTo() != e.raftID.Load() {
			return h, fmt.Errorf("snapshot is addressed to raft id %d, but this node has raft id %d", h.raft.GetTo(), e.raftID.Load())
		}
		head := h.raft.GetSnapshot().GetMetadata()
		h.id = raftlog.SnapshotID{Index: head.GetIndex(), Term: head.GetTerm()}
	default:
		return h, fmt.Errorf("snapshot from node %d has a message of kind %d and length %d: %w", from, b[0], len(b), errPeerFrame)
	}
	if h.id.Index == 0 {
		return h, fmt.Errorf("snapshot from node %d has the invalid index 0", from)
	}
	return h, nil
}

// exchange replaces this node's diverged tree with the snapshot received from the leader, if one
// has arrived.
func (o *owner) exchange() {
	in, installed := o.trees.Heal(o.applied)
	if installed.Index > 0 {
		o.trust(installed)
		return
	}
	if in == nil {
		return
	}
	if err := o.catchUpTree(in); err != nil {
		o.e.deps.Observer.Log.Error("the received snapshot is too old to be brought up to date from the log; requesting a newer snapshot", "index", in.Meta.Index, "error", err)
		o.trees.Useless(o.applied)
		o.disk.held = o.applied
		return
	}
	if err := o.e.cfg.checkRules(in.Tree); err != nil {
		o.fail(err)
		return
	}
	o.replaceTree(in.Tree)
	if err := o.readMembers(); err != nil {
		o.fail(err)
		return
	}
	o.disk.latest = in.Meta
	o.snap.retryAt, o.snap.last = 0, startedFrom(in.Meta.Index, in.Tree)
	o.e.deps.Observer.Log.Info("replaced the diverged tree with the leader's", "snapshot", in.Meta.Index, "applied", o.applied, "zxid", o.e.tree.Zxid())
	o.trust(in.Meta.SnapshotID)
}

// catchUpTree brings the tree of a received snapshot up to this node's applied index by replaying
// the log entries in between. That tree is not yet visible to readers.
func (o *owner) catchUpTree(in *repair.Snapshot) error {
	if in.Meta.Index == o.applied {
		return nil
	}
	entries, err := o.disk.Entries(in.Meta.Index+1, o.applied+1, math.MaxUint64)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if err := o.e.cfg.replay(in.Tree, entry.GetType(), entry.GetData()); err != nil {
			return err
		}
	}
	return nil
}

// replay applies a log entry to a tree that is not yet visible to readers.
func (c *Config) replay(t *znode.Tree, kind pb.EntryType, data []byte) error {
	if kind != pb.EntryNormal || len(data) == 0 {
		return nil
	}
	_, entry, err := decodeProposal(data)
	if err != nil {
		return err
	}
	c.apply(t, entry)
	return nil
}

// trust marks this node's tree as correct again after it had diverged. Only the snapshot identified
// by id stays valid. The other snapshots may contain the diverged tree, so a background job moves
// them out of the way. No new snapshot is written until that job has finished.
func (o *owner) trust(id raftlog.SnapshotID) {
	o.trees.Trust()
	o.disk.held = nothingHeld
	o.e.wantsTree.Store(false)
	o.again = true
	o.snap.running = true
	log := o.log
	var err error
	o.e.deps.Runtime.Spawn("trust", func() { err = log.Trust(id.Index) },
		func() { o.e.inbox.Post(message{kind: msgTrusted, err: err, extras: &extras{trusted: id}}) })
}

// trusted is called when the job that moves the snapshots of a diverged tree out of the way has
// finished. If the job failed, the divergence is still recorded on disk, so the node requests the
// leader's tree again at its next restart.
func (o *owner) trusted(id raftlog.SnapshotID, err error) {
	o.snap.running = false
	if err == nil && id.Index > 0 {
		err = o.log.MarkSnapshot(id)
		o.flushes.unsynced = true
	}
	if err != nil {
		o.e.deps.Observer.Log.Error("cannot set aside the snapshots of the diverged tree", "error", err)
	}
	o.again = true
}

// trustAlone accepts this node's tree as correct although it had diverged from the other nodes'
// trees. This node is now the only voter, so no other node's tree can take precedence.
func (o *owner) trustAlone() {
	o.e.deps.Observer.Log.Error("this node's tree had diverged, but this node is now the only voter, so its tree is accepted as correct")
	var newest raftlog.SnapshotID
	if kept := o.log.Snapshots(); len(kept) > 0 {
		newest = kept[len(kept)-1]
	}
	o.trust(newest)
}

// restoreFrom stores another node's snapshot file and builds a tree from it.
func (e *Ensemble) restoreFrom(h snapshotHead, size int64, r io.Reader) (in *repair.Snapshot, err error) {
	in = &repair.Snapshot{}
	in.Meta, err = e.log.ReceiveSnapshot(h.id.Index, size, r, func(_ raftlog.SnapshotMeta, r io.Reader) (err error) {
		in.Tree, err = znode.Restore(r)
		return err
	})
	if err == nil && in.Meta.Term != h.id.Term {
		err = errors.New("the term in the snapshot file differs from the term in the accompanying message")
	}
	if err != nil {
		return nil, fmt.Errorf("snapshot %d of term %d: %w", h.id.Index, h.id.Term, err)
	}
	return in, nil
}
