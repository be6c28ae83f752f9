package ensemble

import (
	"bytes"
	"slices"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// In an idle ensemble, nearly all CPU time goes into waking the processes. So a tick does not always
// get a timer of its own. A deferred tick runs at the start of the next step, which keeps raft's
// clock, and therefore all timeouts, unchanged.

// idleTicks is how long the log must have been unchanged before the leader counts as idle.
const idleTicks = 2 * electionTicks

// deferTicks returns the time until which ticks are deferred, or 0.
//
//   - An idle leader runs its ticks in pairs, and sends one heartbeat for each pair. It does not do
//     so while nodes are slow (pace.go), when a follower needs every heartbeat.
//   - A follower waits for the leader's next heartbeat, because until then a tick only advances a
//     counter. Its timer takes over if that heartbeat is a tick late, or if a report of active
//     sessions would be late by a considerable part of the shortest session timeout.
func (o *owner) deferTicks() time.Duration {
	tick := o.elections.beatInterval()
	switch {
	case o.raft.Follows():
		return min(o.elections.leaderContact+3*tick, o.sessions.nextTouch+o.e.cfg.SessionTimeoutMin/8)
	case o.raft.Ready && o.nextTick != 0 && o.elections.doublings() == 0 && o.now.Mono >= o.appendedAt+idleTicks*tick:
		return o.nextTick + tick
	}
	return 0
}

// heartbeats holds the heartbeats that were sent for one raft.Ready.
type heartbeats []*pb.Message

// repeats reports whether m equals a heartbeat that was already sent. That happens when several
// ticks run in one step.
func (h *heartbeats) repeats(m *pb.Message) bool {
	if m.GetType() != pb.MsgHeartbeat {
		return false
	}
	if slices.ContainsFunc(*h, func(sent *pb.Message) bool {
		return sent.GetTo() == m.GetTo() && sent.GetTerm() == m.GetTerm() && sent.GetCommit() == m.GetCommit() &&
			bytes.Equal(sent.GetContext(), m.GetContext())
	}) {
		return true
	}
	*h = append(*h, m)
	return false
}

// active reports whether a follower has responded to this leader recently. Raft's own flag is not
// enough: a tick clears it once per election timeout, and if that tick was deferred, it runs just
// before the request that needs the flag.
func (v *elections) active(raftID uint64, pr *tracker.Progress) bool {
	return pr.RecentActive || v.respondedRecently(raftID)
}
