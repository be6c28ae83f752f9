package ensemble

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"cairn/engine/ensemble/quorum"
)

const (
	// slowTicks is a number of ticks, just below the election timeout. A node counts as slow if the
	// gap between two of its messages is at least this long.
	slowTicks = 7
	// slowMax is the longest gap between a node's messages, in ticks, that still counts as
	// slowness. A longer gap means that the node was stopped or partitioned.
	slowMax = 2 * silenceTicks
	// doublingsMax is how often the timeouts can double. Heartbeats must stay well below slowTicks
	// unextended ticks apart, and within the fixed election timeout of the first release.
	doublingsMax = 2
	slowFor      = time.Minute // how long a doubling lasts after it was last needed
	// failedTermsMax is the number of consecutive terms without a lasting leader from which each
	// new term doubles the timeouts.
	failedTermsMax = 4
)

// pace adapts the timeouts to slow nodes. Without it, busy CPUs or disks would repeatedly make live
// nodes look dead, votes would arrive too late, and each election would add to the load.
type pace struct {
	heartbeat time.Duration               // the length of a tick while no node is slow
	until     [doublingsMax]time.Duration // when each doubling ends; never later than the one before
	terms     int                         // the terms that have begun since a leader last lasted
	unpaused  time.Duration               // the end of the last doubling, before this node's latest pause
}

// doublings returns how often the timeouts are doubled at the given time.
func (p *pace) doublings(now time.Duration) int {
	n := 0
	for n < doublingsMax && now < p.until[n] {
		n++
	}
	return n
}

// waited is called with the gap between two messages. It renews each doubling without which the gap
// would have been close to a timeout, and adds at most one doubling.
func (p *pace) waited(now, gap time.Duration) {
	current := p.doublings(now)
	if gap/(p.heartbeat<<current) > slowMax {
		return
	}
	for n := 0; n <= min(current, doublingsMax-1) && gap >= slowTicks*p.heartbeat<<n; n++ {
		p.until[n] = now + slowFor
	}
}

// beganTerm is called for each new term. A term begins only with the pre-votes of a majority, so a
// series of short terms means that a majority is reachable, but too slow for the timeouts.
//
// A term that had a leader causes only the first doubling, because that leader may simply have
// stopped. After the second doubling, clients are disconnected before a stopped leader is replaced.
func (p *pace) beganTerm(now time.Duration, hadLeader bool) {
	gap := slowTicks * p.heartbeat
	if !hadLeader {
		gap <<= p.doublings(now)
	}
	if p.terms++; p.terms >= failedTermsMax {
		p.waited(now, gap)
	}
}

// discountPause is called when this node loses leadership. If it has just resumed from a pause,
// the other nodes have replaced it as stopped, and the pause does not justify the last doubling.
func (v *elections) discountPause() {
	if v.justResumed() {
		last := &v.pace.until[doublingsMax-1]
		*last = min(*last, max(v.pace.unpaused, v.now.Mono))
	}
}

// notePause is called at the start of each step, and detects whether this process was paused.
func (v *elections) notePause() {
	if v.now.Mono-v.ranAt >= slowTicks*v.e.cfg.HeartbeatInterval {
		v.resumedAt, v.pace.unpaused = v.now.Mono, v.pace.until[doublingsMax-1]
	}
	v.ranAt = v.now.Mono
}

// justResumed reports whether this process was paused less than an election timeout ago.
func (v *elections) justResumed() bool {
	return v.now.Mono-v.resumedAt < electionTicks*v.e.cfg.HeartbeatInterval
}

// doublings returns how often the timeouts are currently doubled.
func (v *elections) doublings() int { return v.pace.doublings(v.now.Mono) }

// tickInterval returns the current length of a raft tick.
func (v *elections) tickInterval() time.Duration { return v.e.cfg.HeartbeatInterval << v.doublings() }

// measureSilence is called when a message arrives from a server. A follower measures how long it
// waited for the leader, and the leader measures how long it waited for a majority.
func (v *elections) measureSilence(nodeID uint64) {
	silence := v.members.Silence(nodeID)
	switch {
	case silence < slowTicks*v.e.cfg.HeartbeatInterval || v.ended[nodeID]:
	case v.raft.Leads():
		v.pace.waited(v.now.Mono, v.quorumSilence())
	case nodeID == v.raft.Leader():
		v.pace.waited(v.now.Mono, silence)
	}
	// A leader that cannot hear a majority steps down within two election timeouts.
	if v.pace.terms > 0 && v.raft.Leader() != 0 && v.now.Mono-v.foundAt > 2*electionTicks*v.tickInterval() {
		v.pace.terms = 0
	}
}

// quorumSilence returns the time since this node was last in contact with a majority of the voters.
func (v *elections) quorumSilence() time.Duration {
	voters := v.raft.Conf.Voters
	silent := make([]time.Duration, len(voters))
	for i, voter := range voters {
		if voter != v.raft.ID {
			silent[i] = v.members.Silence(quorum.ServerOf(voter))
		}
	}
	slices.Sort(silent)
	return silent[quorum.Majority(len(voters))-1]
}

// answered measures how long a vote response took, counted from when this candidate voted for
// itself.
func (v *elections) answered(m *pb.Message) {
	if m.GetType() == pb.MsgVoteResp && m.GetTerm() == v.node.BasicStatus().HardState.GetTerm() {
		v.pace.waited(v.now.Mono, v.now.Mono-v.voted)
	}
}

// contactDeadline returns the time by which this node must hear from the leader or, as the leader,
// from a majority. After that time a node must not serve clients, and a leader must step down: session
// expiry (keeper.Config.BoxAnswers) and log repair (ledTicks) rely on it. The result is 0 if raft's
// own timeouts are short enough, which holds for up to one doubling.
func (v *elections) contactDeadline() time.Duration {
	limit, doubled := v.e.cfg.partitionedMax(), v.pace.until[1]
	if doubled == 0 || v.now.Mono >= doubled+limit {
		return 0
	}
	silence := v.silence()
	if v.raft.Leads() {
		silence = v.quorumSilence()
	}
	return max(v.now.Mono-silence+limit, 1)
}

// enforceContact disconnects the clients after contactDeadline, and makes a leader step down. A leader
// whose own process has just been paused first gets time to read the messages that are waiting.
func (o *owner) enforceContact() {
	v := o.elections
	if deadline := v.contactDeadline(); deadline == 0 || o.now.Mono < deadline {
		return
	}
	if o.e.serving.Load() {
		o.e.deps.Observer.Log.Error("no leader; disconnecting clients", "reason", "the other nodes respond too slowly, or are unreachable")
		o.stopServing(ErrNoQuorum)
	}
	if !o.raft.Leads() || v.justResumed() {
		return
	}
	// Raft has no call for stepping down, but checks the quorum once per election timeout.
	for n := 0; n < 2*electionTicks && o.node.BasicStatus().RaftState == raft.StateLeader; n++ {
		o.node.Tick()
	}
}
