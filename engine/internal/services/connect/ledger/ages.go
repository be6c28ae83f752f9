package ledger

import "time"

const (
	// Retention is how long an incident is shown unless it is acknowledged.
	Retention = 7 * 24 * time.Hour
	// shownMin lets monitoring see an incident on a site that was switched off for a week after it.
	shownMin = time.Hour
)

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

// Expired reports whether an entry is old enough to be closed. observed is how long this process has
// seen it unchanged. The wall clock counts only if it was synchronised at both times, because a machine
// without a hardware clock starts in the past, which is also when it discovers the losses of a power cut.
func (e Entry) Expired(observed time.Duration, now Stamp) bool {
	return observed >= Retention || observed >= shownMin && e.Stamp.Trusted && now.Trusted && now.Time.Sub(e.Stamp.Time) >= Retention
}
