package diskguard

import "time"

const (
	// doublingsMax limits the backoff to 16 timeouts, which by default is 320 s.
	doublingsMax = 6
	// forgetTimeouts is how many timeouts without a stall reset the backoff, by default 30 minutes.
	forgetTimeouts = 90
	// faultTimeout takes the place of the disk timeout for a faulty network and a full disk. The node
	// rejoins one second after the first repair, and up to 64 s after repeated faults.
	faultTimeout = 4 * time.Second
)

// policy decides when the node gives up its roles, and when it takes them back. It is pure.
type policy struct {
	timeout   time.Duration
	withdrawn bool
	stalled   bool
	stalls    int           // since the backoff was last reset
	stalledAt time.Duration // the last time at which the disk was stalled
	slowAt    time.Duration // the last time at which an operation was older than timeout/4
}

// step takes the age of the oldest unfinished operation, and whether the other voters are a healthy
// majority.
func (p *policy) step(now, age time.Duration, replaceable bool) {
	if age >= p.timeout && !p.stalled {
		if (now-p.stalledAt)/forgetTimeouts >= p.timeout {
			p.stalls = 0
		}
		p.stalls++
	}
	if p.stalled = age >= p.timeout; p.stalled {
		p.stalledAt = now
	}
	if age >= p.timeout/4 {
		p.slowAt = now
	}
	p.withdrawn = replaceable && (p.stalled || p.withdrawn && now-p.slowAt < p.backoff())
}

// stepFault is like step, for a fault that needs no time to be recognized.
func (p *policy) stepFault(now time.Duration, faulty, replaceable bool) {
	var age time.Duration
	if faulty {
		age = p.timeout
	}
	p.step(now, age, replaceable)
}

// backoff returns how long the disk must work before the node rejoins.
func (p *policy) backoff() time.Duration { return p.timeout / 4 << min(p.stalls-1, doublingsMax) }
