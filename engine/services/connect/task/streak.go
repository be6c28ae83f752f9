package task

import "time"

// Grace is how long an operation on this cluster must keep failing to be a finding. A closed
// connection or a change of leader is no fault, and a retry cures it sooner.
const Grace = 5 * time.Second

// Streak measures how long an operation has failed without a success. The zero value is a success.
type Streak struct{ since time.Time }

// Observe records the outcome of an attempt.
func (s *Streak) Observe(failed bool) {
	if !failed {
		s.since = time.Time{}
	} else if s.since.IsZero() {
		s.since = time.Now()
	}
}

// Lasts reports whether the failures began at least Grace ago.
func (s Streak) Lasts() bool { return !s.since.IsZero() && time.Since(s.since) >= Grace }
