package fetcher

import (
	"cmp"
	"slices"
	"time"

	"cairn/engine/broker/replica"
)

func keyOf(r *replica.Replica) Key { return Key{r.TopicID(), r.TopicPartition().Partition} }

// part is the fetch state of one follower replica.
type part struct {
	key         Key
	replica     *replica.Replica
	source      *source
	inSync      bool
	copying     bool
	missed      bool          // another response arrived while the previous response was being applied, and was dropped
	moves       bool          // the response being applied changes the log end offset, so the old position is invalid
	reported    DurableOffset // the last durable offset report, sent at reportedAt
	reportedAt  time.Duration
	reports     int  // number of reports in the current leader epoch and broker epoch
	queued      bool // in owner.reportQueue
	unconfirmed bool // in owner.unconfirmed

	retryAt time.Duration // not fetched before this time
	changed bool          // in source.changed
	retries bool          // in source.retrying
	round   int           // number of the request whose response is being applied
	since   int           // number of the session's first request under the current broker epoch
	// fetched is true once a fetch has completed in the current broker epoch. The replica then
	// knows the leader's log start offset, and may report its flushed offset.
	fetched  bool
	position replica.Position // the position in the fetch session
	included bool             // the partition is in the fetch session
	pending  bool             // the partition is in the session and has records above its high watermark
}

// lane identifies a stream of fetch requests: a leader, and whether the stream is for replicas
// outside the ISR. Those replicas get their own stream because they fetch a lot, often from the
// leader's disk, and would delay the fetches that acks=all producers wait for.
type lane struct {
	broker int32
	behind bool
}

func compareLanes(a, b lane) int {
	switch {
	case a.broker != b.broker || a.behind == b.behind:
		return cmp.Compare(a.broker, b.broker)
	case b.behind:
		return -1
	}
	return 1
}

// source is the fetch session with one leader, either for the replicas in the ISR or for those
// outside it.
type source struct {
	lane
	order    []*part // sorted by key, so that simulations are deterministic
	sent     int     // number of requests sent
	received int     // number of responses received; at least sent-2
	copying  int     // number of partitions whose response is still being applied
	retryAt  time.Duration

	// The fields below track changes to the fetch session, so that building a request does not have
	// to visit idle partitions.
	whole             bool    // the next request must be a full request
	changed           []*part // partitions to examine for the next request
	gone              []Key   // partitions to remove from the session in the next request
	throttled         []*part // partitions in the session that are subject to the throttle
	included, pending int     // numbers of partitions with part.included and with part.pending set
	retrying          []*part // partitions that wait for a retry; retryPartAt is the earliest retry time, or 0
	retryPartAt       time.Duration
}

// find returns the index of a key in s.order, and whether it is present.
func (s *source) find(k Key) (int, bool) {
	return slices.BinarySearchFunc(s.order, k, func(p *part, k Key) int { return p.key.Compare(k) })
}

// change marks a partition to be examined for the next request.
func (s *source) change(p *part) {
	if !p.changed {
		p.changed = true
		s.changed = append(s.changed, p)
	}
}

// exclude removes a partition from the fetch session.
func (s *source) exclude(p *part) {
	if p.included {
		s.included--
		s.gone = append(s.gone, p.key)
	}
	if p.pending {
		s.pending--
	}
	p.included, p.pending = false, false
}

// include adds a partition to the fetch session, or updates its position.
func (s *source) include(p *part, at replica.Position, pending bool) {
	if !p.included {
		s.included++
	}
	if pending != p.pending {
		if s.pending++; p.pending {
			s.pending -= 2
		}
	}
	p.included, p.pending, p.position = true, pending, at
}

// retry schedules a partition to be examined again at the given time.
func (s *source) retry(p *part, at time.Duration) {
	p.retryAt = at
	if !p.retries {
		p.retries = true
		s.retrying = append(s.retrying, p)
	}
	if s.retryPartAt == 0 || at < s.retryPartAt {
		s.retryPartAt = at
	}
}

// retryDue marks the partitions whose retry time has come, so that the next request examines them.
// The next check is scheduled at least the given pause later, which batches retries that are close
// together.
func (s *source) retryDue(now, pause time.Duration) {
	if s.retryPartAt == 0 || now < s.retryPartAt {
		return
	}
	s.retryPartAt = 0
	left := s.retrying[:0]
	for _, p := range s.retrying {
		if p.retryAt > now {
			left = append(left, p)
			if at := max(p.retryAt, now+pause); s.retryPartAt == 0 || at < s.retryPartAt {
				s.retryPartAt = at
			}
			continue
		}
		p.retries = false
		s.change(p)
	}
	clear(s.retrying[len(left):])
	s.retrying = left
}
