package ensemble

import (
	"go.etcd.io/raft/v3"

	"cairn/engine/ensemble/quorum"
)

// changeRole handles a change of raft's role or leader. Writes that are in flight when this node
// loses leadership may still be committed by the next leader, so they stay pending (see type held).
func (o *owner) changeRole(s *raft.SoftState) {
	led, before := o.raft.Leads(), o.raft.Lead
	o.elections.role, o.elections.rejections, o.raft.Lead = s.RaftState, 0, s.Lead
	leads := o.raft.Leads()
	o.e.deps.Observer.Log.Info("raft role or leader changed", "role", s.RaftState.String(), "leader", quorum.ServerOf(s.Lead))
	if led && !leads {
		o.raft.Ready, o.elections.leaderContact = false, o.now.Mono-o.elections.quorumSilence()
		o.writes.dropParkedForwards()
		o.sessions.keep.Follow()
		o.members.Deposed()
		o.elections.discountPause()
		o.writes.holdProposed()
	}
	switch {
	case s.Lead != raft.None:
		o.elections.campaignAt, o.elections.lastLead = 0, quorum.ServerOf(s.Lead)
		if s.Lead != before {
			o.elections.endLeaderless()
		}
		if !leads {
			// A follower learns of a leader only from that leader's messages, so this node has just
			// heard from the leader.
			o.elections.leaderContact = o.now.Mono
		}
	case o.raft.Leaderless == 0:
		o.elections.beginLeaderless()
	}
	if led && !leads {
		// During a transfer, a later term is the successor's election, which a campaign would disrupt.
		transferred := len(o.elections.leaving.done) > 0 && o.node.BasicStatus().HardState.GetTerm() > o.writes.ledTerm
		o.elections.resigned()
		if s.Lead == raft.None && !transferred {
			// This node has just stepped down, and there is no new leader. Campaign at once: the
			// vote requests tell the former followers that they have no leader any more.
			o.elections.campaignAt = o.now.Mono
		}
	}
	if leads {
		o.writes.ledTerm = o.node.BasicStatus().HardState.GetTerm()
		o.writes.streams = nil // forget the state of writes forwarded in earlier terms
	}
	o.reads.again()
	o.again = true // writes that wait for a leader may be able to proceed
	o.members.ChangeRole()
	o.trees.ChangeRole()
	o.nextState = 0
	o.notifyRole()
}

// awaitLeader stops serving clients once this node has had no leader for LeaderlessMax, because the
// other nodes may have continued without this node. A normal election is shorter, so clients stay
// connected through it.
//
// The wait grows with the raft timeouts (pace.go), but ends contactMax after the leader's last
// message.
func (o *owner) awaitLeader() {
	if o.raft.Leaderless == 0 {
		return
	}
	if v := o.elections; o.now.Mono-o.raft.Leaderless >= o.e.cfg.LeaderlessMax<<v.doublings() || v.silence() >= v.contactMax() {
		if o.e.serving.Load() {
			o.e.deps.Observer.Log.Error("no leader; disconnecting clients", "reason", o.problem())
		}
		if !o.e.readOnly.Load() {
			o.stopServing(ErrNoQuorum)
			o.beReadOnly()
		}
		o.writes.giveUp()
		o.writes.unpark()
	}
}

func (o *owner) leadership() Leadership {
	return Leadership{Leader: o.raft.Ready, Term: o.node.BasicStatus().HardState.GetTerm(), NodeID: o.raft.Leader()}
}

func (o *owner) notifyRole() {
	l := o.leadership()
	if l == o.notifiedRole {
		return
	}
	o.notifiedRole = l
	for _, f := range o.roles {
		f(l)
	}
}

// becomeReady is called once the leader has applied the first entry of its own term, and therefore
// all earlier committed entries. Every session's timeout restarts in full, as in ZooKeeper's
// LeaderSessionTracker.
func (o *owner) becomeReady() {
	o.raft.Ready, o.again, o.raft.ReadySince = true, true, max(o.now.Mono, 1)
	o.elections.available()
	o.sessions.adaptLease(o.elections)
	o.sessions.keep.Lead(o.now, o.e.tree.Sessions(), o.elections.silence())
	for nodeID := range o.elections.ended {
		o.sessions.keep.Gone(o.now, nodeID)
	}
	o.sessions.nextKeep = o.now.Mono
	o.notifyRole()
}

// serve starts serving clients once the tree is known to be up to date, and contains the secret
// from which session passwords are derived.
func (o *owner) serve() {
	if o.e.serving.Load() || !o.reads.fresh || !o.e.tree.HasSecret() || o.diverged() {
		return
	}
	o.leaveReadOnly()
	o.e.beginServing()
	o.elections.synced()
	o.e.deps.Observer.Log.Info("the node has started serving clients", "applied", o.applied, "zxid", o.e.tree.Zxid(), "leader", o.raft.Ready)
	o.sessions.registerWaiting()
}

// stopServing closes all client connections, so that the clients try another node. Writes with an
// unknown outcome fail instead of being retried. A retry could apply them twice, because this node
// may continue from a snapshot that already contains them.
func (o *owner) stopServing(reason error) {
	o.reads.fresh = false
	o.writes.giveUp()
	o.sessions.rejectCatchingUp(reason)
	readOnly := o.endReadOnly()
	if o.e.endServing() || readOnly {
		o.sessions.killAll(reason)
	}
}
