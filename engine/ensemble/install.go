package ensemble

import (
	"errors"
	"fmt"
	"io"
	"maps"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/znode"
)

// OpenSnapshot opens a snapshot for sending to another node. It verifies the whole file first. If
// the file is corrupt, it returns an error and schedules a replacement snapshot.
func (e *Ensemble) OpenSnapshot(index uint64) (*raftlog.SnapshotSource, error) {
	if err := e.verifyBeforeSending(index); err != nil {
		return nil, err
	}
	return e.log.OpenSnapshot(index)
}

// ReceiveSnapshot receives a snapshot from the leader. The leader sends a snapshot when raft finds
// this node too far behind, or when this node requests one to replace a diverged tree.
// ReceiveSnapshot reads size bytes of the snapshot file from r; msg is the accompanying message. It
// blocks until the file is durable and a tree has been built from it. A concurrent call fails with
// ErrFull.
//
// The current tree stays in place until raft accepts the message or, for a requested snapshot,
// until this node's applied index reaches the snapshot's index.
func (e *Ensemble) ReceiveSnapshot(from uint64, msg []byte, size int64, r io.Reader) error {
	if err := e.refusal(); err != nil && !errors.Is(err, ErrNoQuorum) {
		return err
	}
	head, err := e.decodeHead(from, msg)
	if err != nil {
		return err
	}
	if !e.receiving.CompareAndSwap(false, true) {
		return fmt.Errorf("another snapshot is being received: %w", ErrFull)
	}
	defer e.receiving.Store(false)
	in, err := e.restoreFrom(head, size, r)
	if err != nil {
		return err
	}
	return e.send(message{kind: msgSnapshotReceived, nodeID: from, raft: head.raft, extras: &extras{incoming: in}})
}

// snapshotReceived handles a received snapshot that is durable on this node. Raft decides whether
// to install it, unless it was requested to replace a diverged tree.
func (o *owner) snapshotReceived(m *message) {
	if o.members.Limbo() {
		return
	}
	o.noteContact(m.nodeID)
	if m.raft == nil {
		o.trees.Came(m.incoming)
		return
	}
	if !o.conflicts.admits(m.raft, m.incoming) {
		return
	}
	o.incoming = m.incoming
	_ = o.node.Step(m.raft)
}

// snapshotSent reports the result of a snapshot transfer to raft, if raft started the transfer.
func (o *owner) snapshotSent(nodeID uint64, ok bool) {
	id := o.disk.sending[nodeID]
	delete(o.disk.sending, nodeID)
	if id == raft.None {
		return
	}
	status := raft.SnapshotFinish
	if !ok {
		status = raft.SnapshotFailure
		delete(o.disk.catchingUp, id)
	}
	o.node.ReportSnapshot(id, status)
}

// install installs the leader's snapshot after raft has accepted it. The log restarts after the
// snapshot's index, and the snapshot's tree replaces the current tree. All client connections are
// closed, because their watches did not fire for the entries that the snapshot skips. The clients
// get the missed events when they reconnect.
func (o *owner) install(m *pb.Message) error {
	in, head := o.incoming, m.GetSnapshot().GetMetadata()
	if in == nil || in.Meta.Index != head.GetIndex() || in.Meta.Term != head.GetTerm() {
		return fmt.Errorf("raft wants to install snapshot %d of term %d, which was not received", head.GetIndex(), head.GetTerm())
	}
	if err := o.e.cfg.checkRules(in.Tree); err != nil {
		return err
	}
	o.history.beforeInstall(in.Tree, in.Meta.Term)
	if m.Term != nil {
		hard := raftlog.HardState{Term: m.GetTerm(), Vote: m.GetVote(), Commit: m.GetCommit()}
		if err := o.log.Append(raftlog.Batch{HardState: &hard}); err != nil {
			return err
		}
	}
	if err := o.log.MarkSnapshot(in.Meta.SnapshotID); err != nil {
		return err
	}
	if err := o.disk.replace(in.Meta, m.GetSnapshot()); err != nil {
		return err
	}
	o.flushes.unsynced, o.raft.LastTerm, o.conflicts.committed = true, in.Meta.Term, in.Meta.Index
	o.stopServing(errors.Join(ErrNoQuorum, errReplaced))
	// The snapshot may or may not contain the writes that this node has forwarded, so fail them
	// with ErrUncertain.
	o.writes.up.end(o.writes)
	o.applied, o.raft.Conf = in.Meta.Index, in.Meta.ConfState.Clone()
	o.snap.entries, o.snap.logBytes, o.snap.retryAt = 0, 0, 0
	o.snap.last = startedFrom(in.Meta.Index, in.Tree)
	o.replaceTree(in.Tree)
	if err := o.readMembers(); err != nil {
		return err
	}
	o.incoming = nil
	o.trees.Installed(in.Meta.SnapshotID)
	o.e.deps.Observer.Log.Info("installed the leader's snapshot", "index", in.Meta.Index, "zxid", o.e.tree.Zxid(), "leader", o.raft.Leader())
	return nil
}

// replaceTree replaces the current tree with tree, which must be at the applied index.
func (o *owner) replaceTree(tree *znode.Tree) {
	o.e.mu.Lock()
	defer o.e.mu.Unlock()
	if tree.Restored() != o.e.tree.Restored() {
		// The entries that the snapshot skips include a restore from a backup, and a restore ends
		// all sessions.
		o.e.endLocals()
	}
	o.e.tree = tree
	maps.DeleteFunc(o.e.attached, func(_ int64, a *attachment) bool { return !a.local })
	o.e.appliedIndex = o.applied
	o.e.digests = nil
	for _, s := range o.e.subscribers {
		s.changes = nil
		s.sendInitial(o.e.tree, o.applied)
	}
}
