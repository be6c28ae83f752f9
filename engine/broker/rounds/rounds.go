package rounds

import (
	"sync"
	"time"

	"cairn/platform/clock"
	"cairn/platform/observe"
)

// queuedWithin is the time after the previous request within which a request must have been waiting in
// the socket already. It then belongs to the same round, however slow the CPU is.
const queuedWithin = 250 * time.Microsecond

// Deps are the dependencies of Rounds. The functions must not block.
type Deps struct {
	Clock clock.Clock
	// Held counts how often a connection has waited for a round.
	Held *observe.Counter
	// Slow reports whether this broker's commits are slow.
	Slow func() bool
	// Announce makes the other brokers call Follow.
	Announce func(elapsed time.Duration)
}

// Rounds times the rounds of one broker. It is safe for concurrent use.
type Rounds struct {
	deps Deps

	mu       sync.Mutex // protects schedule; a leaf lock
	schedule schedule
}

// New returns the Rounds of a broker.
func New(broker int32, deps Deps) *Rounds {
	return &Rounds{deps: deps, schedule: schedule{self: broker}}
}

// Slow reports whether this broker's storage is slow enough for rounds. The receiver may be nil.
func (r *Rounds) Slow() bool { return r != nil && r.deps.Slow() }

// Hold returns how long a connection should wait before it handles a request.
func (r *Rounds) Hold(p *Producer, request Request) time.Duration {
	now := r.deps.Clock.Now().Mono
	if !p.admits(now, request) {
		return 0
	}
	r.mu.Lock()
	announce := r.schedule.count(now)
	elapsed, ok := r.schedule.elapsed(now)
	inTime := elapsed < r.schedule.replicateAt()/2 || request.SinceRequest < queuedWithin ||
		(p.waited && request.SinceRequest < commitAtMin) // the read after a wait may lose the CPU
	r.mu.Unlock()
	if announce {
		r.deps.Announce(elapsed)
	}
	p.waited = ok && !inTime
	if !p.waited {
		return 0
	}
	r.deps.Held.Inc()
	return period - elapsed
}

// Replication wraps the function that responds to a follower, so that it waits for the other requests of
// a round that has just begun. The receiver may be nil.
func (r *Rounds) Replication(respond func()) func() {
	if !r.Slow() {
		return respond
	}
	return func() {
		now := r.deps.Clock.Now().Mono
		r.mu.Lock()
		wait := r.schedule.remaining(now, r.schedule.replicateAt())
		r.mu.Unlock()
		if wait > 0 {
			time.AfterFunc(wait, respond)
		} else {
			respond()
		}
	}
}

// Gathered is called for each append. It returns the monotonic time of the current round's commit, or 0
// if there is none ahead.
func (r *Rounds) Gathered(now time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.schedule.onAppend(now)
	if wait := r.schedule.remaining(now, r.schedule.commitAt()); wait > 0 {
		return now + wait
	}
	return 0
}

// Follow takes another broker's announcement that its round began so long ago.
func (r *Rounds) Follow(broker int32, elapsed time.Duration) {
	now := r.deps.Clock.Now().Mono
	r.mu.Lock()
	defer r.mu.Unlock()
	r.schedule.follow(now, broker, elapsed)
}
