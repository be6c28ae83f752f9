package ledger

import "time"

// Ages has the monotonic time since which each key has been present in every observation. A key is
// something that should change or go away, such as a partition with a backlog, together with its offset.
type Ages[K comparable] map[K]time.Duration

// Observe returns the ages after an observation. It does not modify a.
func (a Ages[K]) Observe(keys []K, now time.Duration) Ages[K] {
	next := make(Ages[K], len(keys))
	for _, key := range keys {
		since, known := a[key]
		if !known {
			since = now
		}
		next[key] = since
	}
	return next
}
