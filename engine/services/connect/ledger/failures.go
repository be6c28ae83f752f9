package ledger

import "time"

const (
	// LoopFailures is the number of failures that are a restart loop, if they happen within loopSpan.
	LoopFailures = 5
	loopSpan     = time.Hour
	// recoveryMin is the least time without a failure that ends a restart loop.
	recoveryMin = 10 * time.Second
)

// Failures has the monotonic times of a task's latest failures.
type Failures struct {
	times [LoopFailures]time.Duration // the latest first
	count int
}

// Add records a failure.
func (f *Failures) Add(now time.Duration) {
	copy(f.times[1:], f.times[:])
	f.times[0], f.count = now, f.count+1
}

// Looping reports whether the task is in a restart loop, and the time that its latest failures span.
// A loop ends when the next failure is overdue, allowing for the growth of the backoff.
func (f Failures) Looping(now time.Duration) (span time.Duration, looping bool) {
	span = f.times[0] - f.times[LoopFailures-1]
	overdue := max(recoveryMin, 3*(f.times[0]-f.times[1]))
	return span, f.count >= LoopFailures && span <= loopSpan && now-f.times[0] < overdue
}
