package link

import "time"

// A probe is a heartbeat. After suspectProbes unanswered probes, the link dials a replacement
// connection; after silentProbes, it resets the connection. It counts probes rather than time, so
// that a pause of this process does not look like a failure of the peer.
const (
	suspectProbes = 2
	silentProbes  = 4
)

// probes tracks the heartbeats sent to a peer on one connection. The state is kept when a
// replacement connection takes over without a gap, and is reset after a disconnect.
type probes struct {
	outstanding int
	sentAt      time.Time // when the oldest unanswered probe was sent
	pace        time.Duration
}

// pacesMax is the extra time that a heartbeat response may take, as a multiple of the recent
// round-trip time. Without this allowance, a node with an overloaded CPU would reconnect forever: a
// late response would cause a reconnect, whose TLS handshake would use enough CPU to make the next
// response late too.
const pacesMax = 4

func (p *probes) sent() {
	if p.outstanding++; p.outstanding == 1 {
		p.sentAt = time.Now()
	}
}

func (p *probes) onResponse() {
	if p.outstanding > 0 {
		p.pace = (p.pace + time.Since(p.sentAt)) / 2
	}
	p.outstanding = 0
}

// more returns how many unanswered heartbeats are tolerated in addition to silentProbes. The slower
// the recent round trips, the higher the result.
func (p *probes) more(interval time.Duration) int {
	return int(max(min(pacesMax*p.pace, idleMax-silentProbes*interval), 0) / interval)
}
