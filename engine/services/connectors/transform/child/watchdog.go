package child

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// watchInterval is how often a busy child checks its CPU time.
const watchInterval = 50 * time.Millisecond

// budget decides when a request has used up its CPU time. It is pure.
//
// A record that takes much of the time may run past the request's limit, up to a full limit of its own.
// If it reaches that, it is known to be the cause, and the batch need not be repeated to find it.
type budget struct {
	limit, began time.Duration
	// offset is that of the record that was last seen in a jq step, or -1. It was first seen at since.
	offset int64
	since  time.Duration
}

// observe takes the CPU time so far, and the offset of the record that a jq step is evaluating, or -1.
// If the request must end, cause is the offset of the record that has exceeded the limit alone, or -1.
func (b *budget) observe(now time.Duration, offset int64) (exceeded bool, cause int64) {
	if offset != b.offset || offset < 0 {
		b.offset, b.since = offset, now
	}
	if now-b.since > b.limit {
		return true, offset
	}
	return now-b.began > b.limit && now-b.since < b.limit/4, -1
}

// watchdog ends the process when a request has used up its CPU time. Elapsed time would make the
// output depend on the machine's load. An idle watchdog has no timer.
type watchdog struct {
	evaluating atomic.Int64 // see steps.Env.Evaluating

	mu     sync.Mutex // protects the fields below
	budget budget     // its limit is 0 between requests
	timer  *time.Timer
}

// allow gives the work that follows an amount of CPU time.
func (w *watchdog) allow(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.evaluating.Store(-1)
	if w.budget = (budget{limit: d, began: cpuTime(), offset: -1}); w.timer == nil {
		w.timer = time.AfterFunc(watchInterval, w.check)
	}
}

// disarm ends the limit of the last call of allow.
func (w *watchdog) disarm() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.budget.limit = 0
}

func (w *watchdog) check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.budget.limit == 0 {
		w.timer = nil
		return
	}
	if exceeded, cause := w.budget.observe(cpuTime(), w.evaluating.Load()); exceeded {
		fmt.Fprintln(os.Stderr, cause)
		os.Exit(exitTime)
	}
	w.timer.Reset(watchInterval)
}
