package ensemble

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"

	"cairn/engine/ensemble/quorum"
)

// Other nodes assume that a partitioned node notices the partition within Config.partitionedMax.
// They do not know how far that node has extended its timeouts (pace.go). So a node that serves for
// longer must uphold two rules by itself:
//
//   - A client is disconnected before a leader can expire its session (disconnectEndangered).
//   - A leader does not claim a quorum, and resumes no session on its own authority (isolated).

// quorumSilence returns the time since this node was last in contact with a majority of the voters.
func (l *loop) quorumSilence() time.Duration {
	voters := l.raft.Conf.Voters
	silent := make([]time.Duration, len(voters))
	for i, voter := range voters {
		if voter != l.raft.ID {
			silent[i] = l.members.Silence(quorum.ServerOf(voter))
		}
	}
	slices.Sort(silent)
	return silent[quorum.Majority(len(voters))-1]
}

// isolated reports whether this node is the leader only because its timeouts are extended.
func (l *loop) isolated() bool {
	return l.raft.Leads() && l.quorumSilence() >= l.e.cfg.partitionedMax()
}

// contactMax returns how long this node serves without a message from the leader or, as the leader,
// from a majority. That is always long enough to detect a stopped leader and to elect another.
func (v *elections) contactMax() time.Duration {
	return v.e.extend(v.e.cfg.partitionedMax())
}

// contactDeadline returns the time at which contactMax expires. The result is 0 if raft's own
// timeouts are short enough, which holds for up to one doubling.
func (v *elections) contactDeadline() time.Duration {
	limit, doubled := v.contactMax(), v.pace.until[1]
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
	deadline := v.contactDeadline()
	if deadline == 0 {
		return
	}
	if left := deadline - o.now.Mono; left > 0 {
		o.sessions.disconnectEndangered(v.contactMax() - left + v.beatInterval())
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

// disconnectEndangered closes the connections of sessions that cannot wait any longer for a quorum.
// The argument is how long this node will have had no contact by its next step.
//
// A leader expires a session one timeout after partitionedMax (reaper.Config.NodeResponsive). A
// client needs up to two thirds of its timeout to notice a lost connection, which leaves one third.
func (s *sessions) disconnectEndangered(silence time.Duration) {
	if over := silence - s.e.cfg.partitionedMax(); over > 0 && s.e.serving.Load() {
		s.e.mu.Lock()
		defer s.e.mu.Unlock()
		s.e.killLocked(ErrNoQuorum, func(a *attachment) bool { return !a.local && time.Duration(a.timeoutMs)*time.Millisecond/3 <= over })
	}
}
