package ensemble

import (
	"encoding/binary"
	"maps"
	"slices"

	"go.etcd.io/raft/v3"

	"cairn/engine/ensemble/quorum"
)

// takePeer handles a non-raft message from another node.
func (o *owner) takePeer(nodeID uint64, f *peerFrame) {
	f.from.nodeID = nodeID
	switch f.kind {
	case frameForward:
		o.writes.takeForward(f)
	case frameRefused:
		f.from.nodeID = o.e.cfg.NodeID
		o.writes.refused(f.from, f.reason)
	case framePromises:
		if nodeID == o.raft.Leader() {
			o.members.Promise(f.promises)
		}
	case frameTransfer:
		if o.raft.Leads() {
			if err := o.elections.transferTo(f.raft); err != nil {
				o.e.deps.Observer.Log.Warn("leadership transfer rejected", "asked_by", nodeID, "error", err)
			}
		}
	case frameClaim:
		if quorum.ServerOf(f.raft) == nodeID {
			o.do(o.members.Claimed(f.raft, f.disk))
		}
	case frameTouched:
		o.renewSession(nodeID)
		if o.raft.Ready {
			for _, id := range f.sessions {
				o.sessions.keep.Touch(o.now, id)
			}
		}
	case frameState:
		o.takeState(nodeID, f)
	case frameDigest:
		o.trees.ReportDigest(nodeID, f.index, f.digest, o.applied)
	case frameDiffers:
		if o.trees.AcceptsDivergence(nodeID, f.index, f.digest) {
			o.markDiverged(f.index, f.digest)
		}
	case frameWaiting:
		o.elections.waitAlong(f.doublings)
	case frameSnapshotRequest:
		o.onSnapshotRequest(nodeID, f)
	}
}

// takeRaft passes a message from another node to raft, which drops messages from unknown senders or
// old terms.
func (o *owner) takeRaft(m *message) {
	if o.members.Limbo() || o.members.Fenced() {
		return
	}
	o.noteContact(m.nodeID)
	if raft.IsResponseMsg(m.raft.GetType()) {
		o.renewSession(m.nodeID)
	}
	o.elections.noteContact(m.nodeID, m.raft.GetFrom())
	if !o.elections.mayStep(m.raft) || !o.conflicts.admits(m.raft, nil) {
		return
	}
	o.elections.deposed(m.raft)
	o.elections.announceWait(m.raft)
	o.elections.onResponse(m.raft)
	_ = o.node.Step(m.raft)
}

// noteContact is called for every message from another node, and notes that the node is alive.
func (o *owner) noteContact(nodeID uint64) {
	o.elections.measureSilence(nodeID)
	if o.raft.Ready && o.members.Silence(nodeID) >= slowTicks*o.e.cfg.HeartbeatInterval {
		o.sessions.excuseSilence(o.elections)
	}
	o.members.NoteContact(nodeID)
	delete(o.elections.ended, nodeID)
	if nodeID == o.raft.Leader() {
		if o.elections.silence() >= o.e.cfg.silenceMax() {
			o.reads.send() // a request that was sent during the silence may be lost
		}
		o.elections.leaderContact = o.now.Mono
	}
}

// renewSession is called for the messages which show that this leader reaches a node. Vote requests
// do not count, or a node that can only send would keep its partitions after it has lost its lease.
func (o *owner) renewSession(nodeID uint64) {
	if o.raft.Ready {
		o.sessions.adaptLease(o.elections)
		o.sessions.keep.Renew(o.now, nodeID)
	}
}

// unreachable handles the loss of messages to a node. If that node is the leader, this node closes
// its stream of forwarded writes, some of which may have been lost, and reports its active sessions
// again.
func (o *owner) unreachable(nodeID uint64) {
	for _, id := range o.raft.IDs(nodeID) {
		o.node.ReportUnreachable(id)
	}
	o.sessions.resend = o.sessions.resend || nodeID == o.raft.Leader()
	if o.writes.up.to == nodeID {
		o.writes.up.suspend(o.writes)
	}
}

// gone is called when another node's connection has closed, usually because its process died.
//
//   - If this node is the leader, or becomes the leader before the other node reconnects, it
//     expires the other node's own session (see Registration) without waiting for nodeLease.
//   - If the other node was the leader, this node stops following it.
func (o *owner) gone(nodeID uint64) {
	o.elections.ended[nodeID] = true
	o.members.Gone(nodeID)
	for _, id := range o.raft.IDs(nodeID) {
		delete(o.disk.catchingUp, id)
	}
	if o.raft.Ready {
		o.sessions.keep.Gone(o.now, nodeID)
		o.sessions.nextKeep = o.now.Mono
	}
	o.elections.forget(nodeID)
}

// reportState sends the leader this node's cairn version, the highest version of the apply
// semantics (rules version) that it supports, and the latest digest of its tree. It does so as soon
// as the leader changes, and then every stateInterval.
func (o *owner) reportState() {
	if !o.raft.Follows() || o.now.Mono < o.nextState {
		return
	}
	o.nextState = o.now.Mono + o.e.cfg.stateInterval()
	b := binary.BigEndian.AppendUint64([]byte{frameState}, o.node.BasicStatus().HardState.GetTerm())
	b = binary.BigEndian.AppendUint32(b, o.offeredRules())
	o.e.deps.Transport.Send(o.raft.Leader(), append(b, o.e.cfg.Build...), false)
	o.repeatDigest()
}

// takeState records what a member has reported to this leader: its cairn version, and the highest
// version of the apply semantics (rules version) that it supports. Reports from other terms are
// ignored.
func (o *owner) takeState(nodeID uint64, f *peerFrame) {
	if !o.raft.Leads() || f.term != o.node.BasicStatus().HardState.GetTerm() || !o.raft.Has(nodeID) {
		return
	}
	if o.members.ReportBuild(nodeID, f.rules, f.build) {
		o.e.deps.Observer.Log.Info("member reported its build", "node", nodeID, "build", f.build, "rules", f.rules, "tree_rules", o.e.tree.Rules())
	}
	o.again = true
}

// sendPromises runs on the leader. It sends all members a table of the highest committed index that
// each member has acknowledged, so that they can later detect a member whose log was rolled back.
func (o *owner) sendPromises() {
	reported := o.members.Promises()
	if reported == nil {
		return
	}
	b := []byte{framePromises}
	for _, id := range slices.Sorted(maps.Keys(reported)) {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, id), reported[id])
	}
	for _, server := range o.raft.Members() {
		if server != o.e.cfg.NodeID {
			o.e.deps.Transport.Send(server, b, false)
		}
	}
}
