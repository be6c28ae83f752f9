package quota

import (
	"sync"
	"time"
)

// Burst is the usage allowed before throttling starts, expressed as time at the quota's rate.
const Burst = 500 * time.Millisecond

// Meter tracks usage against quotas. The zero value is ready to use, and it is safe for concurrent
// use.
type Meter struct {
	mu    sync.Mutex // protects the fields below; no other lock is taken while it is held
	debts map[string]debt
	due   int // size of debts that triggers the next cleanup
}

// debt is a leaky bucket: amount is the usage that had not yet drained at time at.
type debt struct {
	amount float64
	rate   float64 // the last drain rate, which forget needs to find empty buckets
	at     time.Duration
}

const (
	// debtsMin is the number of entries below which no cleanup runs.
	debtsMin = 1024
	// debtsMax is the maximum number of entries. It is needed because a client can send a different
	// client id with every request.
	debtsMax = 32 << 10
)

// Charge records usage and returns the client's throttle time. now is monotonic time.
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
		m.due = 2 * len(m.debts) // amortizes the cost of the cleanup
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

// paid returns the debt that remains at time now. It never drops below zero, so an idle client
// saves up at most one Burst.
func (d debt) paid(rate float64, now time.Duration) debt {
	left := d.amount - rate*(now-d.at).Seconds()
	if d.rate == 0 {
		left = 0
	}
	return debt{amount: max(left, 0), rate: rate, at: now}
}

// wait returns the time until the debt has drained to the allowed burst, at most one hour.
func (d debt) wait() time.Duration {
	over := d.amount - d.rate*Burst.Seconds()
	if over <= 0 {
		return 0
	}
	return time.Duration(min(over/d.rate, 3600) * float64(time.Second))
}

// forget removes the entries without debt, and then arbitrary entries if too many remain. The
// caller holds mu.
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
