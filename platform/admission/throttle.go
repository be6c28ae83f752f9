package admission

import (
	"math"
	"net"
	"time"

	"cairn/platform/sockio"
)

const (
	// A throttled listener queues the logins that it can start within queueTime, which bridges the
	// gaps between retransmitted SYN packets. The kernel's backlog is served in order, so it is kept
	// shorter.
	queueTime    = 3 * time.Second
	queueMin     = 24
	backlogShare = 3
	// throttleTime is how long a throttle lasts after its queue was last full.
	throttleTime = 5 * time.Second
)

// throttle limits a line to the logins that can start before their clients give up. Accepting and
// closing a connection costs about a tenth of a login, so thousands of clients that time out and
// reconnect would otherwise take most of the CPU time. An ignored SYN packet costs almost nothing.
type throttle struct {
	starts    float64 // logins started, decaying with the time constant queueTime
	startedAt time.Duration
	until     time.Duration
}

func (t *throttle) countStart(now time.Duration) {
	t.starts, t.startedAt = t.starts*math.Exp(float64(t.startedAt-now)/float64(queueTime))+1, now
}

func (t *throttle) queueMax() int { return max(int(t.starts), queueMin) }

// renewThrottle starts or renews the throttle if too many logins wait for the CPU, and reports
// whether they do. Suspect logins and waits for stalled peers do not count, because a client must
// be accepted before it can overtake those.
func (l *line) renewThrottle(now time.Duration) bool {
	full := len(l.regular) >= l.throttle.queueMax() && len(l.started) < l.startedMax
	if full {
		l.throttle.until = now + throttleTime
	}
	return full
}

// throttled reports whether the listener should not accept now. Only an abandoned login starts a
// throttle, so clients that are willing to wait are never made to retransmit.
func (l *line) throttled(now time.Duration) bool {
	return now < l.throttle.until && l.renewThrottle(now)
}

// Throttle blocks while the listener has more logins than it can start before their clients time
// out. Meanwhile it shortens the kernel's backlog, so that further clients wait in TCP's connect.
// A listener calls it before each accept.
func (q *Queue) Throttle(l net.Listener) {
	if q != nil {
		q.throttle(func(connections int) error { return sockio.SetBacklog(l, connections) })
	}
}

func (q *Queue) throttle(setBacklog func(int) error) {
	q.waitWhile(func() bool {
		// Behind a long backlog, every client would be about to time out when it is accepted.
		if !q.line.throttled(q.budget.now()) || setBacklog(q.line.throttle.queueMax()/backlogShare) != nil {
			return false
		}
		if q.restore != nil {
			q.restore.Stop()
		}
		q.restore = time.AfterFunc(throttleTime, func() { _ = setBacklog(sockio.BacklogDefault) }) // fails only after Close
		return true
	})
}
