package admission

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"cairn/platform/observe"
)

const (
	// waitingReserve is the number of logins that may wait on a listener even if those of other
	// listeners have reached the budget's limit.
	waitingReserve = 32
	// A listener pauses for acceptPause after each acceptBatch connections. Yielding is not enough,
	// because the runtime rarely polls the network while any goroutine can run.
	acceptBatch = 16
	acceptPause = time.Millisecond
	// recent is how long Status remembers a wait.
	recent = time.Minute
)

// Budget is a node's CPU budget for logins. It is safe for concurrent use.
type Budget struct {
	waitingMax         int
	began              time.Time
	abandoned, evicted *observe.Counter
	waits, turns       *observe.Histogram

	// mu protects the fields below, and the state of all queues and logins. Only socket calls that do
	// not block are made while it is held.
	mu       sync.Mutex
	schedule schedule
	waiting  int
	shrunk   chan struct{} // if not nil, it is closed when waiting decreases
	timer    *time.Timer
	timerAt  time.Duration
	// longest is the longest recent wait, which ended at longestAt.
	longest, longestAt time.Duration
	failures           Failures
	failedAt           time.Duration
}

// New returns the budget of a node with the given number of CPUs. Listeners stop accepting while
// waitingMax logins wait.
func New(cpus, waitingMax int, m *observe.Metrics) *Budget {
	b := &Budget{
		waitingMax: waitingMax, began: time.Now(), schedule: newSchedule(cpus), timerAt: never,
		abandoned: m.Counter("cairn_logins_dropped_total", "reason", "abandoned"),
		evicted:   m.Counter("cairn_logins_dropped_total", "reason", "stalled"),
		waits:     m.Histogram("cairn_login_wait_seconds"),
		turns:     m.Histogram("cairn_login_step_seconds"),
	}
	m.Gauge("cairn_logins_waiting", func() float64 { return float64(b.Status().Waiting) })
	m.Gauge("cairn_logins_waiting_max", func() float64 { return float64(waitingMax) })
	return b
}

// Status describes the logins that have not started yet, and those that have failed.
type Status struct {
	Waiting, WaitingMax int
	// LongestWait covers the logins that wait now, and about the last minute.
	LongestWait time.Duration
	Failures    Failures
}

// Status returns the current state.
func (b *Budget) Status() Status {
	if b == nil {
		return Status{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.now()
	s := Status{Waiting: b.waiting, WaitingMax: b.waitingMax, LongestWait: b.schedule.longestWait(now), Failures: b.recentFailures(now)}
	if now-b.longestAt < recent {
		s.LongestWait = max(s.LongestWait, b.longest)
	}
	return s
}

// Do calls work during a turn, before new logins. It is for password hashing outside a login, on
// behalf of an authenticated client. work must not block.
func (b *Budget) Do(work func()) {
	if b != nil {
		l := &Login{queue: b.Queue(context.Background(), 1), wake: make(chan struct{}, 1)}
		l.entry = entry{login: l, stage: authenticated}
		l.update(func(s *schedule, now time.Duration) { s.request(&l.entry, now) })
		l.await()
		defer l.Release()
	}
	work()
}

func (b *Budget) now() time.Duration { return time.Since(b.began) }

// update calls change with mu held, and then grants the turns that have become possible.
func (b *Budget) update(change func(now time.Duration)) {
	var evicted []*Login
	b.mu.Lock()
	now := b.now()
	change(now)
	g := b.schedule.next(now)
	for ; g.to != nil || g.evicted != nil; g = b.schedule.next(now) {
		if g.evicted != nil {
			g.evicted.login.err = errStalled
			g.evicted.login.countFailure(reasonStalled, now)
			evicted = append(evicted, g.evicted.login)
			continue
		}
		if g.to.abandoned {
			g.to.login.err = errAbandoned
			b.abandoned.Inc()
		}
		g.to.login.wake <- struct{}{}
	}
	b.retryAt(g.retryAt, now)
	b.mu.Unlock()
	for _, l := range evicted {
		b.evicted.Inc()
		_ = l.conn.Close() // its goroutine ends on the resulting I/O error
	}
}

// retryAt ensures an update no later than at. mu must be held.
func (b *Budget) retryAt(at, now time.Duration) {
	if at >= b.timerAt {
		return
	}
	if b.timer != nil {
		b.timer.Stop()
	}
	b.timerAt = at
	b.timer = time.AfterFunc(at-now, func() { b.update(func(time.Duration) { b.timerAt = never }) })
}

// observeWait records how long a new login has waited. mu must be held.
func (b *Budget) observeWait(wait, now time.Duration) {
	b.waits.Observe(wait.Seconds())
	if wait >= b.longest || now-b.longestAt >= recent {
		b.longest, b.longestAt = wait, now
	}
}

// Queue is one listener's access to a Budget. It needs no closing.
type Queue struct {
	budget   *Budget
	ctx      context.Context
	line     line
	waiting  int
	accepted atomic.Uint32
	restore  *time.Timer // restores the backlog after a throttle
}

// Queue returns the queue for a listener that has memory for inProgressMax logins in progress. Its
// waits and handshakes fail when ctx ends.
func (b *Budget) Queue(ctx context.Context, inProgressMax int) *Queue {
	if b == nil {
		return nil
	}
	return &Queue{budget: b, ctx: ctx, line: line{startedMax: max(inProgressMax, 1)}}
}

// AwaitSpace blocks while too many logins wait. A listener calls it before each accept. Refusing the
// connections instead would make their clients retry at once, which alone saturates a slow CPU.
func (q *Queue) AwaitSpace() {
	if q == nil {
		return
	}
	q.waitWhile(func() bool { return q.budget.waiting >= q.budget.waitingMax && q.waiting >= waitingReserve })
	if q.accepted.Add(1)%acceptBatch == 0 {
		time.Sleep(acceptPause)
	}
}

// waitWhile calls full with the budget's mu held, and again whenever fewer logins wait, until it
// returns false or the queue's context ends.
func (q *Queue) waitWhile(full func() bool) {
	b := q.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	for q.ctx.Err() == nil && full() {
		if b.shrunk == nil {
			b.shrunk = make(chan struct{})
		}
		shrunk := b.shrunk
		b.mu.Unlock()
		select {
		case <-shrunk:
		case <-q.ctx.Done():
		}
		b.mu.Lock()
	}
}

// Busy reports whether any of the listener's logins wait.
func (q *Queue) Busy() bool {
	if q == nil {
		return false
	}
	q.budget.mu.Lock()
	defer q.budget.mu.Unlock()
	return q.waiting > 0
}

// addWaiting changes the number of waiting logins. The budget's mu must be held.
func (q *Queue) addWaiting(n int) {
	b := q.budget
	q.waiting += n
	b.waiting += n
	if n < 0 && b.shrunk != nil {
		close(b.shrunk)
		b.shrunk = nil
	}
}
