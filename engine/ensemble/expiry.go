package ensemble

import (
	"encoding/binary"
	"time"

	"cairn/engine/ensemble/reaper"
	"cairn/engine/ensemble/znode"
	"cairn/platform/clock"
)

const (
	// nodeLease is how long another node may be silent before the leader expires that node's own
	// session. The expiry deletes the ephemeral znodes that announce the node to the cluster (see
	// Registration). It grows with the raft timeouts while nodes are slow (pace.go).
	nodeLease = 1500 * time.Millisecond
	// reportInterval is how often a follower tells the leader which sessions have been active. As
	// long as the leader receives a follower's heartbeat responses, it assumes that the follower's
	// reports arrive too.
	reportInterval = 250 * time.Millisecond
)

func newReaper(c Config) (*reaper.Reaper, error) {
	k := reaper.Default()
	k.Tick, k.SelfID, k.NodeLease, k.NodeSilence = c.TickTime, c.NodeID, nodeLease, 2*reportInterval
	k.NodeResponsive = c.partitionedMax()
	k.ContainerCheckInterval, k.ContainersPerMinute = c.ReapInterval, c.ReapPerMinuteMax
	k.ContainerNeverUsed = c.ContainerNeverUsedMax
	if err := k.Validate(); err != nil {
		return nil, err
	}
	return reaper.New(k), nil
}

// adaptLease extends nodeLease like the raft timeouts.
func (s *sessions) adaptLease(v *elections) {
	lease := nodeLease << v.doublings()
	s.keep.SetLease(lease)
	s.nextKeep = min(s.nextKeep, s.now.Mono+lease) // the timer may have been set for a longer lease
}

// excuseSilence restarts the timers of the nodes' sessions if a majority has been silent. The leader
// itself may have been paused, and an expiry could be committed only once the silent nodes are back.
func (s *sessions) excuseSilence(v *elections) {
	if v.quorumSilence() >= slowTicks*s.e.cfg.HeartbeatInterval {
		s.adaptLease(v)
		s.keep.RenewLeases(s.now)
	}
}

// runReaper passes recent session activity to the session-expiry tracker, and proposes the
// expirations that are due.
func (s *sessions) runReaper() {
	s.e.mu.RLock()
	for id, a := range s.e.attached {
		if a.local {
			continue
		}
		if at := a.touched.Swap(0); at != 0 {
			s.keep.Touch(clock.Now{Mono: time.Duration(at), Wall: s.now.Wall}, id)
		}
	}
	s.e.mu.RUnlock()
	entries, wake := s.keep.Step(s.now, stampedTree{s.e.tree, s.writes.stampNow()})
	for _, e := range entries {
		if e.Kind == znode.KindExpireSession {
			s.e.metrics.expired.Inc()
			s.e.deps.Observer.Log.Info("session expired", "session", e.Session)
		}
		// If this proposal is lost, the session-expiry tracker returns the same entry again later.
		s.writes.internal(*e, nil)
	}
	s.nextKeep = max(wake, s.now.Mono+time.Millisecond)
}

// keepSession restarts the expiry timer of a session that was created or moved. Only the leader has
// such timers.
func (s *sessions) keepSession(session znode.SessionInfo) {
	if !s.raft.Ready {
		return
	}
	s.keep.Opened(s.now, session)
	// The new session cannot expire within one TickTime, so the next expiry check can wait that
	// long. This avoids running the check for every new session.
	s.nextKeep = min(s.nextKeep, s.now.Mono+s.e.cfg.TickTime)
}

// Deadlines calls the done callback with the expiry times of sessions in ascending order, and the
// ids of the sessions that expire at each time. The four-letter word "dump" uses it. The result is
// empty unless this node is the leader. The callback runs on the ensemble's goroutine and must not
// block.
func (e *Ensemble) Deadlines(done func(at []time.Time, sessions [][]int64)) {
	if err := e.send(message{kind: msgDeadlines, extras: &extras{deadlines: done}}); err != nil {
		done(nil, nil)
	}
}

func (s *sessions) deadlines(done func([]time.Time, [][]int64)) {
	if !s.raft.Ready {
		done(nil, nil)
		return
	}
	mono, ids := s.keep.Buckets()
	at := make([]time.Time, len(mono))
	for i, m := range mono {
		at[i] = s.now.Wall.Add(m - s.now.Mono)
	}
	done(at, ids)
}

const (
	// touchedMax is the maximum number of sessions in one activity report.
	touchedMax = 8192
	// resendMax applies after an activity report to the leader was lost: sessions that were active
	// within the last resendMax are reported again. A stalled connection to the leader is normally
	// closed within that time. As a result, a session may outlive its timeout by up to resendMax.
	resendMax = 3 * time.Second
)

// reportTouched sends the leader the sessions that were active since the last report.
func (s *sessions) reportTouched() {
	if !s.raft.Follows() || s.now.Mono < s.nextTouch {
		return
	}
	s.nextTouch = s.now.Mono + min(reportInterval, s.e.cfg.TickTime/2)
	resend := s.resend
	s.resend = false
	b := []byte{frameTouched}
	s.e.mu.RLock()
	defer s.e.mu.RUnlock()
	for id, a := range s.e.attached {
		if a.local {
			continue
		}
		if at := time.Duration(a.touched.Swap(0)); at != 0 {
			a.reported = at
		} else if !resend || s.now.Mono-a.reported > resendMax {
			continue
		}
		b = binary.BigEndian.AppendUint64(b, uint64(id))
		if len(b) > 8*touchedMax {
			s.e.deps.Transport.Send(s.raft.Leader(), b, false)
			b = []byte{frameTouched}
		}
	}
	if len(b) > 1 {
		s.e.deps.Transport.Send(s.raft.Leader(), b, false)
	}
}
