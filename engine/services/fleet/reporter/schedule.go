package reporter

import "time"

const (
	// leaderlessGrace keeps followers from reporting a brief loss of the quorum.
	leaderlessGrace = 20 * time.Second
	retryDelayMin   = 5 * time.Second
)

// role is a node's part in the ensemble.
type role uint8

const (
	follower role = iota
	leader
	leaderless
)

// schedule decides when a node reports. It is pure, and its times are monotonic.
type schedule struct {
	interval time.Duration
	role     role
	next     time.Duration
	failures int
}

// due records the node's role, and reports whether it must send a report now.
func (s *schedule) due(r role, now time.Duration) bool {
	switch {
	case r == s.role:
	case r == leader:
		s.next = now
	case s.role == follower:
		s.next = now + min(leaderlessGrace, s.interval)
	}
	s.role = r
	return r != follower && now >= s.next
}

// attempted plans the next report. random is in [0, 1), and spreads the sites that have started
// together. Retries slow down to the interval, because each may cost a login.
func (s *schedule) attempted(succeeded bool, began time.Duration, random float64) {
	delay := s.interval
	if succeeded {
		s.failures = 0
	} else {
		delay = min(retryDelayMin<<min(s.failures, 10), delay)
		s.failures++
	}
	s.next = began + time.Duration(float64(delay)*(0.95+random/10))
}

// hurry makes a leader's next report due now, unless reports are failing.
func (s *schedule) hurry() {
	if s.role == leader && s.failures == 0 {
		s.next = 0
	}
}
