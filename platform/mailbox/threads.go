package mailbox

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"cairn/platform/clock"
)

// Threads is the production Runtime. It runs each actor on its own goroutine.
type Threads struct {
	clock clock.Clock

	mu      sync.Mutex // protects threads; a leaf lock
	threads map[*thread]struct{}
}

// NewThreads returns the production runtime.
func NewThreads(c clock.Clock) *Threads { return &Threads{clock: c, threads: map[*thread]struct{}{}} }

// Clock returns the clock passed to NewThreads.
func (t *Threads) Clock() clock.Clock { return t.clock }

// Spawn runs the work on a goroutine of its own.
func (t *Threads) Spawn(_ string, work func(), then func()) {
	go func() {
		work()
		if then != nil {
			then()
		}
	}()
}

func (t *Threads) drive(k task) driver {
	d := &thread{task: k, clock: t.clock, signal: make(chan struct{}, 1), done: make(chan struct{})}
	d.timer = time.AfterFunc(math.MaxInt64, d.onTimer)
	d.timer.Stop()
	t.mu.Lock()
	t.threads[d] = struct{}{}
	t.mu.Unlock()
	go func() {
		d.run()
		t.mu.Lock()
		delete(t.threads, d)
		t.mu.Unlock()
	}()
	return d
}

// Longest returns the name of the actor whose current Step has been running longest, and for how
// long. The duration is 0 if all actors are idle. Callers use it to detect a hung actor, whose
// state is unavailable until its Step returns.
func (t *Threads) Longest() (name string, took time.Duration) {
	now := t.clock.Now().Mono
	t.mu.Lock()
	defer t.mu.Unlock()
	for d := range t.threads {
		if began := time.Duration(d.stepping.Load()); began != 0 && now-began > took {
			name, took = d.task.name(), now-began
		}
	}
	return name, took
}

// thread is the goroutine that runs one actor. It waits on a single channel, because a select with a
// timer would add that timer to the runtime's heap, and remove it again, for every message.
type thread struct {
	task   task
	clock  clock.Clock
	signal chan struct{} // buffered, so that no wake-up is lost during a step
	done   chan struct{}

	stepping atomic.Int64 // monotonic start time of the current step; 0 if idle

	timer   *time.Timer
	timerAt atomic.Int64 // monotonic time for which the timer is set; 0 if it is not set
}

func (d *thread) wakeUp() {
	select {
	case d.signal <- struct{}{}:
	default:
	}
}

func (d *thread) onTimer() {
	d.timerAt.Store(0)
	d.wakeUp()
}

func (d *thread) join()       { <-d.done }
func (d *thread) waits() bool { return true }

func (d *thread) run() {
	defer close(d.done)
	defer d.timer.Stop()
	for range d.signal {
		now := d.clock.Now()
		d.stepping.Store(int64(now.Mono))
		more, wake, done := d.task.step(now)
		d.stepping.Store(0)
		if done {
			return
		}
		if more || !d.setTimer(wake) {
			d.wakeUp()
		}
	}
}

// setTimer returns false if the time has passed already. Most steps leave the time unchanged.
func (d *thread) setTimer(wake time.Duration) bool {
	if d.timerAt.Load() == int64(wake) {
		return true
	}
	if wake == 0 {
		d.timerAt.Store(0)
		d.timer.Stop()
		return true
	}
	wait := wake - d.clock.Now().Mono
	if wait > 0 {
		d.timerAt.Store(int64(wake))
		d.timer.Reset(wait)
	}
	return wait > 0
}
