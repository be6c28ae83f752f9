package reaper

import (
	"slices"
	"time"

	"cairn/engine/ensemble/znode"
)

// sessions groups client sessions by deadline into buckets that are one tick wide, like ZooKeeper's
// ExpiryQueue. Renewing a session costs only one map lookup if the session stays in the same
// bucket.
type sessions struct {
	tick     time.Duration
	byID     map[int64]*timer
	buckets  map[int64]map[int64]struct{} // tick number → session ids
	next     int64                        // first tick that has not been processed
	due      []int64                      // expired sessions not yet proposed, by deadline and then id
	liveness liveness
}

type timer struct {
	timeout time.Duration
	nodeID  uint64
	bucket  int64
	closing bool // the session has expired; activity no longer renews it
	queued  bool // listed in sessions.due
}

func newSessions(cfg Config, now time.Duration) sessions {
	return sessions{
		tick: cfg.Tick, byID: make(map[int64]*timer), buckets: make(map[int64]map[int64]struct{}), next: int64(now/cfg.Tick) + 1,
		liveness: newLiveness(cfg, now),
	}
}

// bucketOf returns the number of the first tick after the given deadline, but never a tick that was
// already processed.
func (s *sessions) bucketOf(at time.Duration) int64 { return max(int64(at/s.tick)+1, s.next) }

func (s *sessions) open(info znode.SessionInfo, now time.Duration) {
	t := s.byID[info.ID]
	if t == nil {
		t = &timer{}
		s.byID[info.ID] = t
	} else {
		s.leave(info.ID, t)
	}
	t.timeout = time.Duration(info.TimeoutMs) * time.Millisecond
	t.nodeID, t.closing = info.NodeID, false
	s.enter(info.ID, t, s.bucketOf(now+t.timeout))
}

func (s *sessions) close(id int64) {
	if t := s.byID[id]; t != nil {
		s.leave(id, t)
		delete(s.byID, id)
	}
}

func (s *sessions) touch(id int64, now time.Duration) bool {
	t := s.byID[id]
	if t == nil || t.closing {
		return false
	}
	if b := s.bucketOf(now + t.timeout); b > t.bucket { // never move a deadline earlier
		s.leave(id, t)
		s.enter(id, t, b)
	}
	return true
}

func (s *sessions) enter(id int64, t *timer, bucket int64) {
	t.bucket = bucket
	b := s.buckets[bucket]
	if b == nil {
		b = make(map[int64]struct{})
		s.buckets[bucket] = b
	}
	b[id] = struct{}{}
}

func (s *sessions) leave(id int64, t *timer) {
	b := s.buckets[t.bucket]
	delete(b, id)
	if len(b) == 0 {
		delete(s.buckets, t.bucket)
	}
}

// expired appends an expiry entry to the propose slice for every expired session. The most argument
// limits the length of that slice. A session's entry is returned again every tick until the session
// is closed.
func (s *sessions) expired(propose []*znode.Entry, most int, now time.Duration) []*znode.Entry {
	if last := int64(now / s.tick); len(s.buckets) > 0 && s.next <= last {
		var ticks []int64
		for tick := range s.buckets {
			if tick <= last {
				ticks = append(ticks, tick)
			}
		}
		slices.Sort(ticks)
		s.next = last + 1
		for _, tick := range ticks {
			s.expireBucket(tick, now)
		}
	} else {
		s.next = max(s.next, last+1)
	}
	n := 0
	for ; n < len(s.due) && len(propose) < most; n++ {
		id := s.due[n]
		t := s.byID[id]
		if t == nil {
			continue
		}
		t.queued = false
		// The session's timer was restarted after the session was queued here, for example because
		// the client moved to another node.
		if !t.closing {
			continue
		}
		propose = append(propose, &znode.Entry{
			Kind: znode.KindExpireSession, Flags: znode.FlagInternal, Session: id, NodeID: t.nodeID,
		})
	}
	s.due = slices.Delete(s.due, 0, n)
	if len(s.due) == 0 {
		s.due = nil
	}
	return propose
}

// noteContact is called for each message from a node. If the node had been unreachable, the
// timeouts of all its clients' sessions restart, because the node may have been serving those
// clients until now.
func (s *sessions) noteContact(nodeID uint64, now time.Duration) {
	if !s.liveness.noteContact(nodeID, now) {
		return
	}
	for id, t := range s.byID {
		if t.nodeID == nodeID {
			s.touch(id, now)
		}
	}
}

// expireBucket marks the sessions in a tick's bucket as expired, and appends them to s.due. It also
// moves them to the next bucket, so that their expiry is proposed again if the proposal is lost.
//
// A session on an unreachable node gets more time: it expires a full timeout after the last moment
// at which that node could have responded to the client.
func (s *sessions) expireBucket(tick int64, now time.Duration) {
	ids := make([]int64, 0, len(s.buckets[tick]))
	for id := range s.buckets[tick] {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	delete(s.buckets, tick)
	for _, id := range ids {
		t := s.byID[id]
		if until := s.liveness.until(t.nodeID, now); !t.closing && until != 0 && int64((until+t.timeout)/s.tick) >= tick {
			s.enter(id, t, s.bucketOf(until+t.timeout))
			continue
		}
		if !t.queued {
			s.due = append(s.due, id)
		}
		t.closing, t.queued = true, true
		s.enter(id, t, s.next)
	}
}

// wake returns the expiry time of the earliest bucket, or 0 if there is none.
func (s *sessions) wake() time.Duration {
	if len(s.due) > 0 {
		return 1 // a time in the past, so wake immediately
	}
	first := int64(0)
	for tick := range s.buckets {
		if first == 0 || tick < first {
			first = tick
		}
	}
	return time.Duration(first) * s.tick
}

// Buckets returns the sessions grouped by expiry time, for the four-letter word "dump". The times
// are monotonic clock readings. Both the times and the ids in each group are in ascending order.
func (k *Reaper) Buckets() (at []time.Duration, ids [][]int64) {
	var ticks []int64
	for tick := range k.buckets {
		ticks = append(ticks, tick)
	}
	slices.Sort(ticks)
	for _, tick := range ticks {
		var in []int64
		for id := range k.buckets[tick] {
			in = append(in, id)
		}
		slices.Sort(in)
		at, ids = append(at, time.Duration(tick)*k.tick), append(ids, in)
	}
	return at, ids
}
