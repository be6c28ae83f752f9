package quota

import (
	"sync"
	"time"
)

// Burst sets how far a client may get ahead of its quota before it is throttled. The allowed excess
// is the quota's rate times Burst.
const Burst = 500 * time.Millisecond

// Meter tracks usage against quotas. The zero value is ready to use, and it is safe for concurrent
// use.
type Meter struct {
	mu    sync.Mutex // protects the fields below; no other lock is taken while it is held
	debts map[string]debt
	due   int // size of the debts map at which empty buckets are next removed
}

// debt is a leaky bucket. It holds the usage that had not yet drained when the bucket was last
// updated, and the time of that update.
type debt struct {
	amount float64
	rate   float64 // drain rate at the last update; the cleanup needs it to find empty buckets
	at     time.Duration
}

const (
	// debtsMin is the number of leaky buckets below which a Meter does not bother to remove empty
	// ones.
	debtsMin = 1024
	// debtsMax is the maximum number of leaky buckets that a Meter keeps. The limit is needed
	// because each client id can get its own bucket, and a client can send a different id with
	// every request.
	debtsMax = 32 << 10
)

// Charge adds amount to a client's usage and returns the client's throttle time. The argument now
// is monotonic time.
func (m *Meter) Charge(l Limit, amount float64, now time.Duration) time.Duration {
	if l.Rate <= 0 {
		return 0
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.debts[l.Key].paid(l.Rate, now)
	d.amount += amount
	if m.debts == nil {
		m.debts = map[string]debt{}
	}
	if len(m.debts) >= max(m.due, debtsMin) {
		m.forget(now)
		m.due = 2 * len(m.debts) // clean up again when the map has doubled, to amortize the cost
	}
	m.debts[l.Key] = d
	return d.wait()
}

// Wait returns the client's remaining throttle time, without recording any usage.
func (m *Meter) Wait(l Limit, now time.Duration) time.Duration {
	if l.Rate <= 0 {
		return 0
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.debts[l.Key].paid(l.Rate, now).wait()
}

// paid returns the leaky bucket after it has drained at the given rate until now. The level never
// drops below zero, so an idle client cannot save up more than the usual burst allowance.
func (d debt) paid(rate float64, now time.Duration) debt {
	left := d.amount - rate*(now-d.at).Seconds()
	if d.rate == 0 {
		left = 0
	}
	return debt{amount: max(left, 0), rate: rate, at: now}
}

// wait returns the throttle time: how long the bucket needs to drain down to the allowed burst. The
// result is at most one hour.
func (d debt) wait() time.Duration {
	over := d.amount - d.rate*Burst.Seconds()
	if over <= 0 {
		return 0
	}
	return time.Duration(min(over/d.rate, 3600) * float64(time.Second))
}

// forget removes the buckets that have drained completely. If too many remain, it also removes
// arbitrary ones. The caller holds mu.
func (m *Meter) forget(now time.Duration) {
	for key, d := range m.debts {
		if d.paid(d.rate, now).amount == 0 {
			delete(m.debts, key)
		}
	}
	for key := range m.debts {
		if len(m.debts) <= debtsMax/2 {
			break
		}
		delete(m.debts, key)
	}
}
