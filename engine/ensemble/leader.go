package ensemble

import "time"

// silence returns the time since the last message from a leader, or 0 if there never was one.
func (v *elections) silence() time.Duration {
	if v.leaderContact == 0 {
		return 0
	}
	return v.now.Mono - v.leaderContact
}

// forgetSilentLeader makes an observer forget an unreachable leader. Raft's election timeout
// applies only to voters, so a partitioned or removed observer would otherwise serve stale data
// forever.
func (v *elections) forgetSilentLeader() {
	if !v.raft.Follows() || v.raft.Votes() ||
		v.silence() < 2*electionTicks*v.tickInterval() {
		return
	}
	_ = v.node.ForgetLeader() // valid only on a follower, which was checked above
}

// beginLeaderless records the start of a period without a leader.
func (v *elections) beginLeaderless() {
	v.raft.Leaderless = max(v.now.Mono, 1)
	if v.unavailableSince == 0 {
		v.unavailableSince = v.raft.Leaderless
	}
	if !v.raft.Alone() {
		v.e.metrics.looking.Inc()
	}
}

// endLeaderless is called when a leader is known again. It records the election time in the
// metrics.
func (v *elections) endLeaderless() {
	if v.raft.Leaderless != 0 && !v.raft.Alone() {
		v.e.metrics.elections.Add((v.now.Mono - v.raft.Leaderless).Milliseconds())
	}
	v.raft.Leaderless, v.foundAt = 0, v.now.Mono
	if v.raft.Follows() && v.e.serving.Load() {
		v.available()
	}
}

// available is called when this node can accept writes again. It records the length of the outage
// in the metrics.
func (v *elections) available() {
	if v.unavailableSince == 0 || v.raft.Alone() {
		return
	}
	ms := (v.now.Mono - v.unavailableSince).Milliseconds()
	v.unavailableSince = 0
	v.e.metrics.unavailable.Add(ms)
	if v.raft.Ready {
		v.e.metrics.leaderUnavailable.Add(ms)
	}
}

// synced records in the metrics how long this follower or observer took to start serving after it
// found a leader.
func (v *elections) synced() {
	if v.raft.Leads() || v.raft.Alone() {
		return
	}
	s := v.e.metrics.followSyncs
	if v.members.Observes(v.raft.ID) {
		s = v.e.metrics.learnerSyncs
	}
	s.Add((v.now.Mono - v.foundAt).Milliseconds())
	v.available()
}
