package observe

import (
	"log/slog"
	"sync"
	"time"
)

// slowMax is the maximum number of slow requests logged per second. The number of skipped requests
// is reported in the next log line.
const slowMax = 10

// Slow logs slow requests. It is safe for concurrent use.
type Slow struct {
	Log *slog.Logger
	// Threshold is the duration at which a request counts as slow. Zero disables the log.
	Threshold time.Duration

	mu      sync.Mutex // protects the fields below; no other lock is taken while it is held
	second  time.Duration
	logged  int
	skipped int
}

// Note logs a request that has just finished, if it was slow and the rate limit allows. The
// describe callback supplies the log attributes, and is called only if the request is logged.
func (s *Slow) Note(now, took time.Duration, describe func() []any) {
	if skipped, due := s.Due(now, took); due {
		s.Write(took, skipped, describe())
	}
}

// Due reports whether to log a request that has just finished, and how many slow requests were
// skipped since the last log line.
func (s *Slow) Due(now, took time.Duration) (skipped int, due bool) {
	if s.Threshold == 0 || took < s.Threshold {
		return 0, false
	}
	second := now.Truncate(time.Second)
	s.mu.Lock()
	defer s.mu.Unlock()
	if second != s.second {
		s.second, s.logged = second, 0
	}
	if s.logged >= slowMax {
		s.skipped++
		return 0, false
	}
	s.logged++
	skipped, s.skipped = s.skipped, 0
	return skipped, true
}

// Write logs a slow request for which Due returned true.
func (s *Slow) Write(took time.Duration, skipped int, args []any) {
	args = append([]any{"took", took}, args...)
	if skipped > 0 {
		args = append(args, "not_logged", skipped)
	}
	s.Log.Warn("slow request", args...)
}
