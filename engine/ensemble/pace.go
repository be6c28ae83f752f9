package ensemble

import (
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
	// doublingsMax is how often the timeouts can double.
	doublingsMax = 4
	// beatDoublingsMax is how often the interval between heartbeats can double. It must stay well
	// below slowTicks unextended ticks.
	beatDoublingsMax = 2
	slowFor          = time.Minute // how long a doubling lasts after it was last needed
	// starvedPauses is the number of pauses in quick succession from which a process counts as
	// starved of CPU time, rather than as stopped and resumed.
	starvedPauses = 3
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

	resumedAt time.Duration               // the end of this process's latest pause
	unpaused  [doublingsMax]time.Duration // the until field at that time
	pauses    int                         // consecutive pauses between which the process has hardly run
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
	p.cover(now, gap, min(current+1, doublingsMax))
}

// cover starts or renews the doublings that a gap needs, up to the given number.
func (p *pace) cover(now, gap time.Duration, doublings int) {
	for n := 0; n < doublings && gap >= slowTicks*p.heartbeat<<n; n++ {
		p.until[n] = now + slowFor
	}
}

// beganTerm is called for each new term. A term begins only with the pre-votes of a majority, so a
// series of short terms means that a majority is reachable, but too slow for the timeouts.
//
// A term that had a leader causes only the first doubling, because that leader may simply have
// stopped.
func (p *pace) beganTerm(now time.Duration, hadLeader bool) {
	gap := slowTicks * p.heartbeat
	if !hadLeader {
		gap <<= p.doublings(now)
	}
	if p.terms++; p.terms >= failedTermsMax {
		p.waited(now, gap)
	}
}

// resumed is called after a pause of this process. A starved process extends its timeouts at once,
// because it may be unable to complete the handshake or election that would show any other evidence.
func (p *pace) resumed(now, pause time.Duration) {
	if ran := now - pause - p.resumedAt; ran > pause/2 {
		p.pauses = 0
	}
	if p.pauses++; p.pauses >= starvedPauses {
		p.cover(now, pause, doublingsMax)
	}
	p.resumedAt, p.unpaused = now, p.until
}

// discountPause is called when this node loses leadership. If it has just resumed from a pause,
// the other nodes have replaced it as stopped, and their silence justifies only the first doubling.
func (v *elections) discountPause() {
	for n := 1; n < doublingsMax && v.justResumed(); n++ {
		v.pace.until[n] = min(v.pace.until[n], max(v.pace.unpaused[n], v.now.Mono))
	}
}

// notePause is called at the start of each step, and detects whether this process was paused: the
// step is late, and the previous one is slowTicks ago.
func (v *elections) notePause() {
	tick, gap := v.e.cfg.HeartbeatInterval, v.now.Mono-v.ranAt
	if gap >= slowTicks*tick && v.wakeAt != 0 && v.now.Mono-v.wakeAt >= slowTicks*tick/2 {
		v.pace.resumed(v.now.Mono, v.now.Mono-max(v.wakeAt, v.ranAt))
	}
	v.ranAt = v.now.Mono
}

// justResumed reports whether this process was paused less than an election timeout ago.
func (v *elections) justResumed() bool {
	return v.now.Mono-v.pace.resumedAt < electionTicks*v.e.cfg.HeartbeatInterval
}

// doublings returns how often the timeouts are currently doubled.
func (v *elections) doublings() int { return v.pace.doublings(v.now.Mono) }

// tickInterval returns the current length of a raft tick.
func (v *elections) tickInterval() time.Duration { return v.e.cfg.HeartbeatInterval << v.doublings() }

// beatInterval returns the current interval between heartbeats, which divides tickInterval.
func (v *elections) beatInterval() time.Duration {
	return v.e.cfg.HeartbeatInterval << min(v.doublings(), beatDoublingsMax)
}

// beat is called once per beatInterval. It ticks raft, or only sends heartbeats if no tick is due.
func (v *elections) beat() {
	if v.sinceTick += v.beatInterval(); v.sinceTick >= v.tickInterval() {
		v.sinceTick = 0
		v.node.Tick()
	} else if v.raft.Leads() {
		// Raft accepts a local message only from one of its local threads.
		_ = v.node.Step(&pb.Message{Type: pb.MsgBeat.Enum(), From: new(raft.LocalApplyThread)})
	}
}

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
	// A leader that cannot reach a majority steps down within two election timeouts.
	if v.pace.terms > 0 && v.raft.Leader() != 0 && v.now.Mono-v.foundAt > 2*electionTicks*v.tickInterval() {
		v.pace.terms = 0
	}
}

// onResponse measures how long a vote response took, counted from when this candidate voted for
// itself. It also counts rejections. A leader ignores the votes that it did not need.
func (v *elections) onResponse(m *pb.Message) {
	if m.GetType() == pb.MsgVoteResp && !v.raft.Leads() && m.GetTerm() == v.node.BasicStatus().HardState.GetTerm() {
		v.pace.waited(v.now.Mono, v.now.Mono-v.voted)
		if m.GetReject() && v.role == raft.StateCandidate {
			v.rejected()
		}
	}
}

// announceWait responds to a pre-vote if this node misses the leader too, but waits longer for it.
// Raft ignores such a pre-vote, so the sender would conclude that it is partitioned.
func (v *elections) announceWait(m *pb.Message) {
	if m.GetType() == pb.MsgPreVote && v.raft.Follows() && v.doublings() > 0 && v.silence() >= slowTicks*v.e.cfg.HeartbeatInterval {
		v.e.deps.Transport.Send(quorum.ServerOf(m.GetFrom()), []byte{frameWaiting, byte(v.doublings())}, true)
	}
}

// waitAlong adopts another voter's doublings for the time of one election, after a campaign has failed
// without that voter. So a slow minority does not delay a healthy majority.
func (v *elections) waitAlong(doublings int) {
	if v.role != raft.StatePreCandidate || v.now.Mono-v.raft.Leaderless < retryTicks*v.e.cfg.HeartbeatInterval {
		return
	}
	for n := range doublings {
		v.pace.until[n] = max(v.pace.until[n], v.now.Mono+v.e.cfg.silenceMax()<<doublings)
	}
}

// flushed is called with the duration of each log flush. A slow flush delays no heartbeat, so it
// counts only while clients wait for an election. A vote can wait for two flushes.
func (v *elections) flushed(took time.Duration) {
	took = min(took, v.now.Mono-v.pace.resumedAt) // a pause of this process says nothing about the disk
	if v.raft.Leaderless != 0 && v.e.serving.Load() && took >= slowTicks*v.e.cfg.HeartbeatInterval {
		v.pace.cover(v.now.Mono, 2*took, doublingsMax)
	}
}

// publishPace updates the result of Ensemble.TimeoutFactor.
func (v *elections) publishPace() {
	n := int32(v.doublings())
	if v.raft.Alone() && v.raft.Leads() {
		n = 0 // no timer would end the doublings
	}
	if before := v.e.doublings.Swap(n); before != n && max(before, n) > 1 {
		v.e.deps.Observer.Log.Info("adapted the failure detection timeouts to the nodes' response times", "factor", 1<<n)
	}
}

// TimeoutFactor returns the factor by which this node has extended the election timeout and the
// nodes' leases, because nodes respond slowly. It is normally 1, and at most 16. It never blocks.
func (e *Ensemble) TimeoutFactor() int { return 1 << e.doublings.Load() }

// extend adapts a timeout that already allows for one doubling.
func (e *Ensemble) extend(timeout time.Duration) time.Duration {
	return timeout << max(e.doublings.Load()-1, 0)
}
