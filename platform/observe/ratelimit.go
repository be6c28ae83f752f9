package observe

import (
	"sync"
	"time"
)

// repeatInterval is the minimum time between two log lines about the same kind of event. As an
// exception, occurrences number 1, 10, 100 and so on are always logged.
const repeatInterval = time.Minute

// kindsMax is the maximum number of event kinds that the log rate limiter counts separately.
// Further kinds share one counter.
const kindsMax = 256

// LogLimiter rate-limits log lines about events that unauthenticated clients can trigger thousands
// of times a second. The zero value is ready to use, and it is safe for concurrent use.
type LogLimiter struct {
	mu    sync.Mutex // protects the fields below; no other lock is taken while it is held
	kinds map[string]*eventCount
}

type eventCount struct {
	count  int64
	logged time.Duration
	next   int64 // the next count that is always logged
}

// Due counts an event of the given kind; the now argument is a monotonic time. Due returns the
// number of such events so far, and whether to log this event. The first event is always logged.
func (s *LogLimiter) Due(kind string, now time.Duration) (count int64, due bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.kinds[kind]
	if k == nil {
		if len(s.kinds) >= kindsMax {
			kind = ""
		}
		if k = s.kinds[kind]; k == nil {
			k = &eventCount{next: 1}
			if s.kinds == nil {
				s.kinds = map[string]*eventCount{}
			}
			s.kinds[kind] = k
		}
	}
	k.count++
	if k.count < k.next && now-k.logged < repeatInterval {
		return k.count, false
	}
	if k.count >= k.next {
		k.next *= 10
	}
	k.logged = now
	return k.count, true
}
