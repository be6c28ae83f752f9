package link

import "time"

// A connection is suspect after suspectProbes unanswered probes, and is reset after silentProbes.
// The link counts probes rather than time, so that a pause of this process does not look like a
// failure of the peer.
const (
	suspectProbes = 2
	silentProbes  = 4
)

// probes tracks a lane's probes. It carries over to a spare connection, and is reset when the lane
// reconnects.
type probes struct {
	unanswered int
	asked      time.Time // when the oldest unanswered probe was sent
	pace       time.Duration
}

// pacesMax is the extra time that a probe response may take, as a multiple of the recent round-trip
// time (probes.pace). Without it, an overloaded CPU would reconnect forever: each handshake would
// delay the next response enough to cause another reset.
const pacesMax = 4

func (p *probes) sent() {
	if p.unanswered++; p.unanswered == 1 {
		p.asked = time.Now()
	}
}

func (p *probes) answered() {
	if p.unanswered > 0 {
		p.pace = (p.pace + time.Since(p.asked)) / 2
	}
	p.unanswered = 0
}

// more returns how many unanswered probes are tolerated in addition to silentProbes.
func (p *probes) more(interval time.Duration) int {
	return int(max(min(pacesMax*p.pace, idleMax-silentProbes*interval), 0) / interval)
}
