package ensemble

import (
	"encoding/binary"
	"time"

	"cairn/engine/ensemble/keeper"
	"cairn/engine/ensemble/znode"
	"cairn/platform/clock"
)

const (
	// nodeLease is how long another node may be silent before its registration expires.
	nodeLease = 1500 * time.Millisecond
	// reportInterval is the time between a follower's reports of active sessions. The leader
	// assumes that the reports arrive as long as the follower's heartbeat responses do.
	reportInterval = 250 * time.Millisecond
)

func newKeeper(c Config) (*keeper.Keeper, error) {
	k := keeper.Default()
	k.Tick, k.SelfBox, k.BoxLease, k.BoxSilence = c.TickTime, c.Box, nodeLease, 2*reportInterval
	// A partitioned node first takes silenceMax to notice that it has no leader, and then serves
	// for LeaderlessMax.
	k.BoxAnswers = c.silenceMax() + c.LeaderlessMax
	k.ContainerCheckInterval, k.ContainersPerMinute = c.ReapInterval, c.ReapPerMinuteMax
	k.ContainerNeverUsed = c.ContainerNeverUsedMax
	if err := k.Validate(); err != nil {
		return nil, err
	}
	return keeper.New(k), nil
}

// runKeeper reports session activity to the keeper, and proposes the expirations that are due.
func (s *sessions) runKeeper() {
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
	entries, wake := s.keep.Step(clock.Now{Mono: s.now.Mono, Wall: time.UnixMilli(s.writes.stampNow())}, s.e.tree)
	for _, e := range entries {
		if e.Kind == znode.KindExpireSession {
			s.e.metrics.expired.Inc()
			s.e.deps.Observer.Log.Info("session expired", "session", e.Session)
		}
		s.writes.internal(*e, nil) // the keeper repeats a lost proposal
	}
	s.nextKeep = max(wake, s.now.Mono+time.Millisecond)
}

// keepSession restarts the keeper's timer for a session that was created or moved.
func (s *sessions) keepSession(session znode.SessionInfo) {
	if !s.raft.Ready {
		return
	}
	s.keep.Opened(s.now, session)
	// No session expires within one tick, so the keeper need not run for every new session.
	s.nextKeep = min(s.nextKeep, s.now.Mono+s.e.cfg.TickTime)
}

// Deadlines calls done with the expiry times of sessions in ascending order, and the ids of the
// sessions that expire at each time. It serves the four-letter word dump. The result is empty
// unless this node is the leader. done runs on the ensemble's goroutine and must not block.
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
	// resendMax is how much past activity is reported again after a report was lost. A stalled
	// connection is normally closed sooner than this. A session may outlive its timeout by this
	// much.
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
			a.told = at
		} else if !resend || s.now.Mono-a.told > resendMax {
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
