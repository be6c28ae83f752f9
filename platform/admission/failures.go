package admission

import (
	"net"
	"time"
)

// failuresGap is the time without a failed login after which earlier ones are forgotten.
const failuresGap = 10 * time.Minute

// The reasons in Failures. They contain no text that a client has chosen.
const (
	reasonCredentials = "authentication was refused"
	reasonHandshake   = "the TLS handshake failed"
	reasonStalled     = "the client stopped responding"
)

// Failures describes the current series of failed logins.
type Failures struct {
	Count int
	// Client, Listener and Reason describe the latest failure.
	Client, Listener net.Addr
	Reason           string
}

// countFailure adds the login to the budget's failures. The budget's mu must be held.
func (l *Login) countFailure(reason string, now time.Duration) {
	b := l.queue.budget
	b.failures, b.failedAt = Failures{b.recentFailures(now).Count + 1, l.conn.RemoteAddr(), l.conn.LocalAddr(), reason}, now
}

// recentFailures returns the series of failures, unless it has ended. mu must be held.
func (b *Budget) recentFailures(now time.Duration) Failures {
	if now-b.failedAt >= failuresGap {
		return Failures{}
	}
	return b.failures
}
