package ensemble

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// apply applies one batch of committed entries, taking the write lock only once. For each entry it
// changes the tree, fires the watches of this node's connections, and calls the proposal's done
// callback, so a client's events and responses are queued in zxid order. Subscribers are notified
// once, after the whole batch.
func (o *owner) apply(entries []*pb.Entry) {
	if len(entries) == 0 {
		return
	}
	o.applyLocked(entries)
	o.logOverQuota()
	o.history.noteApplied(entries)
	if o.ends() {
		return
	}
	for _, entry := range entries {
		if entry.GetType() != pb.EntryNormal {
			o.applyConfChange(entry)
		}
	}
	if o.raft.Leads() && !o.raft.Ready && !o.diverged() && entries[len(entries)-1].GetTerm() == o.node.BasicStatus().HardState.GetTerm() {
		o.becomeReady()
	}
	// Make the raft loop call maintain once more in this step: the entries just applied may allow
	// the node to start serving clients.
	o.again = o.again || !o.e.serving.Load() || o.trees.Open()
	o.trackCatchUp()
	if err := o.disk.compact(o.applied, o.catchUp(), o.e.cfg.Limits.SnapshotLogBytes); err != nil {
		o.fail(err)
		return
	}
	o.snap.writeIfDue()
}

// catchUp returns how many applied entries are kept in memory for lagging followers.
func (o *owner) catchUp() uint64 {
	if o.raft.Alone() {
		return 0
	}
	return o.e.cfg.Limits.CatchUpEntries
}

// trackCatchUp updates the progress of the members to which this leader has sent a snapshot. The
// leader keeps log entries in memory for such members, and trackCatchUp ends that for the members
// that have caught up or were removed.
func (o *owner) trackCatchUp() {
	catchingUp := o.disk.catchingUp
	if !o.raft.Leads() {
		o.disk.awaited = nothingHeld
		clear(catchingUp)
	}
	if len(catchingUp) == 0 {
		return
	}
	members := 0
	o.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		index, is := catchingUp[id]
		switch {
		case !is:
		case p.Match+o.catchUp() >= o.applied:
			delete(catchingUp, id)
		default:
			catchingUp[id] = max(index, p.Match)
			members++
		}
	})
	if members < len(catchingUp) {
		// One of the tracked members was removed from the ensemble. Stop tracking all of them, even
		// though the others may then need another snapshot.
		clear(catchingUp)
	}
}

func (o *owner) applyLocked(entries []*pb.Entry) {
	o.e.mu.Lock()
	defer o.e.mu.Unlock()
	began := o.e.deps.Runtime.Clock().Now().Mono
	for _, entry := range entries {
		if entry.GetIndex() != o.applied+1 {
			o.failLater(fmt.Errorf("entry %d does not directly follow the last applied entry %d", entry.GetIndex(), o.applied))
			return
		}
		if entry.GetType() == pb.EntryNormal && len(entry.GetData()) > 0 {
			if err := o.applyEntry(entry.GetData()); err != nil {
				o.failLater(fmt.Errorf("apply entry %d: %w", entry.GetIndex(), err))
				return
			}
		}
		o.applied = entry.GetIndex()
		o.writes.held.passed(entry.GetTerm())
		o.snap.entries++
		o.noteDigest()
		o.e.metrics.commits.Inc()
	}
	if o.raft.Follows() {
		o.e.metrics.learned.Add(len(entries))
	}
	o.notifySubscribers()
	o.e.metrics.applySeconds.Observe((o.e.deps.Runtime.Clock().Now().Mono - began).Seconds())
}

// applyEntry applies one entry. The caller holds the write lock.
func (o *owner) applyEntry(data []byte) error {
	from, entry, err := decodeProposal(data)
	if err != nil {
		return err
	}
	p := o.writes.removePending(from)
	o.measure(p, entry)
	if p != nil {
		p.kept = o.flushes.done.when(o.applied + 1)
	}
	if from.nodeID != o.e.cfg.NodeID {
		p = nil // Another node forwarded this write, and that node calls the done callback.
	}
	if p != nil {
		if a := o.e.attached[p.write.session()]; a != nil {
			a.applied = p.from.request
		}
	}
	if p != nil && p.write.Before != nil {
		p.write.Before(o.e.tree, o.e.watches)
	}
	outcome := o.e.cfg.apply(o.e.tree, entry)
	o.noteOverQuota(outcome.OverQuota)
	for i := range outcome.Changes {
		if !znode.IsSecretChange(outcome.Changes, i) {
			o.e.metrics.notified(outcome.Changes[i].Kind, o.e.watches.fire(&outcome.Changes[i]))
		}
	}
	o.gather(outcome.Changes)
	if outcome.Replaced {
		o.replaced = true
		o.e.endLocals()
	}
	o.sessions.changed(entry, &outcome, p)
	if entry.Kind == znode.KindReconfig && outcome.Err == jute.OK {
		if err := o.readMembers(); err != nil {
			return err
		}
	}
	if p != nil {
		o.writes.complete(p, outcome)
	}
	// The entry may have raised the tree's rules version (the version of the semantics with which
	// entries are applied) beyond what this build supports.
	return o.e.cfg.checkRules(o.e.tree)
}

// applyConfChange applies a committed raft configuration change.
func (o *owner) applyConfChange(entry *pb.Entry) {
	var change pb.ConfChangeI
	var err error
	switch entry.GetType() {
	case pb.EntryConfChange:
		c := &pb.ConfChange{}
		err, change = proto.Unmarshal(entry.GetData(), c), c
	case pb.EntryConfChangeV2:
		c := &pb.ConfChangeV2{}
		err, change = proto.Unmarshal(entry.GetData(), c), c
	default:
		err = errors.New("unknown entry type")
	}
	if err != nil {
		o.fail(fmt.Errorf("apply entry %d of type %v: %w", entry.GetIndex(), entry.GetType(), err))
		return
	}
	was := slices.Contains(o.raft.IDs(o.e.cfg.NodeID), o.raft.ID)
	o.raft.Conf = confOf(o.node.ApplyConfChange(change))
	if was && o.e.deps.Request != nil && !slices.Contains(o.raft.IDs(o.e.cfg.NodeID), o.raft.ID) {
		o.do(o.members.Rejoin(fmt.Errorf("%w (removed by entry %d of its own log)", ErrRemoved, entry.GetIndex())))
		return
	}
	o.disk.confIndex = entry.GetIndex()
	o.members.Changed()
	o.again = true
	o.writes.respondToSettled(false)
}
