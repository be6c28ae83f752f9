package ensemble

import (
	"errors"
	"fmt"
	"slices"

	"cairn/engine/ensemble/raftlog"
)

// errDiffers means that this node has stopped serving because its tree has diverged from the other
// nodes' trees, through a bug or memory corruption.
var errDiffers = errors.New("this node's tree has diverged from the other nodes' trees")

// TreeDigest is a checksum of the whole tree at a zxid. Nodes compare their digests to detect a
// tree that has diverged; identical trees have the same digest.
type TreeDigest struct {
	Zxid   int64
	Digest uint64
}

// digestsShown is how many recent tree digests Ensemble.Digests returns.
const digestsShown = 64

// noteDigest adds d to the list that Ensemble.Digests returns. The caller holds the write lock.
func (e *Ensemble) noteDigest(d TreeDigest) {
	if len(e.digests) == digestsShown {
		e.digests = append(e.digests[:0], e.digests[1:]...)
	}
	e.digests = append(e.digests, d)
}

// Digests returns the most recent digests of this node's tree that were compared with other nodes,
// oldest first.
func (e *Ensemble) Digests() []TreeDigest {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return slices.Clone(e.digests)
}

// noteDigest records the tree's digest (a checksum that the nodes compare) if a digest is due at
// the entry that was just applied. A follower also sends the digest to the leader. The caller holds
// the write lock.
func (o *owner) noteDigest() {
	if !o.trees.Due(o.applied) {
		return
	}
	digest := o.e.tree.Digest()
	o.trees.Note(o.applied, digest)
	o.e.noteDigest(TreeDigest{Zxid: o.e.tree.Zxid(), Digest: digest})
	if o.raft.Follows() {
		o.e.deps.Transport.Send(o.raft.Leader(), words(frameDigest, o.applied, digest), false)
	}
}

// repeatDigest sends the latest digest of this node's tree to the leader again, because the first
// message may have been lost or sent to a previous leader.
func (o *owner) repeatDigest() {
	if index, digest, ok := o.trees.Last(); ok {
		o.e.deps.Transport.Send(o.raft.Leader(), words(frameDigest, index, digest), false)
	}
}

// compareDigests compares the tree digests that the nodes have reported, and notifies each node
// whose tree has diverged.
func (o *owner) compareDigests() {
	for _, found := range o.trees.Compare() {
		if found.Server == o.e.cfg.NodeID {
			o.markDiverged(found.Index, found.Right)
			return
		}
		o.e.deps.Observer.Log.Error("a member's tree has diverged; telling that member to fetch a snapshot from this node", "node", found.Server, "index", found.Index)
		o.e.deps.Transport.Send(found.Server, words(frameDiffers, found.Index, found.Right), false)
	}
}

// markDiverged is called when this node's tree is found to differ from the other nodes' trees. It
// stops everything that depends on the tree, and records the divergence on disk. The raft log and
// votes are not affected, so the node continues to take part in raft.
func (o *owner) markDiverged(index, right uint64) {
	o.e.metrics.mismatches.Inc()
	o.e.deps.Observer.Log.Error("this node's tree has diverged from the other nodes' trees; not serving until it has the leader's snapshot",
		"index", index, "digest", fmt.Sprintf("%016x", o.trees.Digest(index)), "right", fmt.Sprintf("%016x", right))
	o.distrust(index, right, false)
	log := o.log
	var err error
	o.e.deps.Runtime.Spawn("distrust", func() { err = log.Distrust() },
		func() { o.e.inbox.Post(message{kind: msgDistrusted, err: err}) })
}

// distrust stops serving clients after the tree has diverged, and fails the requests that depend on
// the tree. The noted argument is true if the divergence is already recorded on disk.
func (o *owner) distrust(index, right uint64, noted bool) {
	o.trees.Distrust(index, right, o.applied, noted)
	o.disk.latest, o.disk.held = raftlog.SnapshotMeta{}, o.applied
	o.e.wantsTree.Store(true)
	o.stopServing(errors.Join(ErrNoQuorum, errDiffers))
	o.writes.up.end(o.writes)
	if o.raft.Leads() {
		o.raft.Ready = false
		o.sessions.keep.Follow()
		o.writes.failPending(ErrUncertain)
		o.writes.dropParkedForwards()
		o.notifyRole()
	}
	o.again = true // run maintain again, which rejects the queued writes
}

// distrusted handles the result of recording on disk that this node's tree has diverged. A failure
// is fatal, because without that record a restarted node would serve the diverged tree.
func (o *owner) distrusted(err error) {
	if err != nil {
		o.fail(errors.Join(errDiffers, err))
		return
	}
	o.trees.Noted()
}
