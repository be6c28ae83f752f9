package link

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"cairn/platform/sockio"
)

// quietAfter is the time without a message after which a lane counts as quiet. A quiet lane is
// probed less often, because no message is waiting for the result. The next message restores the
// normal interval, and so does a probe that stays unanswered for that interval.
const quietAfter = 2 * time.Second

// quietMax is the longest probe interval. It must stay well below idleMax, which released builds
// enforce too.
const quietMax = 2 * time.Second

// skipMax is how long after a response probes may be skipped. A kernel's acknowledgements show that the
// network works, so a response only has to show that the peer's process runs.
const skipMax = idleMax / 10

// quietInterval returns the probe interval of a quiet lane, on a node with so many peers.
//
// The urgent lanes to and from the raft leader are never quiet, and they alone decide how fast a failed
// node is replaced. The others share the probe rate that a follower has in a cluster of three. All
// intervals divide quietMax, so that the probes share their wake-ups.
func quietInterval(k kind, peers int) time.Duration {
	if k != kindUrgent {
		return quietMax
	}
	interval := 2 * urgentProbe
	for lanes := 1; lanes < peers-1 && interval < quietMax; lanes *= 2 {
		interval *= 2
	}
	return interval
}

// prober schedules the probes on one connection of a lane. Waking the process costs far more CPU
// time than a probe, so the prober avoids wake-ups:
//
//   - A probe that is nearly due is sent together with a message.
//   - For up to skipMax after a response, that message replaces the probe, and the acknowledgement of
//     the peer's kernel replaces the response.
//   - The quiet lanes of a node send their probes at the same instants.
//   - The goroutine that reads a response also restarts the timer. It wakes the writing goroutine
//     only if that goroutine has asked for it.
type prober struct {
	interval      time.Duration
	quietInterval func() time.Duration
	origin        time.Time    // quiet lanes probe at multiples of quietInterval from here
	used          *atomic.Bool // set when a message is queued; cleared by the prober
	timer         *time.Timer  // fires when the next probe is due
	responses     chan struct{}
	acknowledged  func() bool   // see sockio.Acknowledged
	slowMax       time.Duration // idleMax, or longer while nodes are slow; used only by the writer

	mu        sync.Mutex // protects the fields below; a leaf lock
	probes    probes
	last      time.Time // when the last probe was sent
	skipUntil time.Time // see skipMax
	skipped   bool      // a message has replaced the last probe
	busyUntil time.Time // the lane is quiet from then on
	quiet     bool      // the timer is set for quietInterval
	notify    bool      // signal the next response on responses
}

// newProber returns the prober for a connection on which the first probe is about to be sent. The
// caller is notified of the first response.
func newProber(k kind, origin time.Time, used *atomic.Bool, peers *atomic.Int32, history probes, acknowledged func() bool) *prober {
	now, interval := time.Now(), probeInterval[k]
	return &prober{
		interval: interval, origin: origin, used: used,
		quietInterval: func() time.Duration { return quietInterval(k, int(peers.Load())) },
		timer:         time.NewTimer(interval), responses: make(chan struct{}, 1), slowMax: idleMax,
		acknowledged: acknowledged, probes: history, last: now, busyUntil: now.Add(quietAfter), notify: true,
	}
}

// stop stops the timer, and returns the state that a replacement connection continues with.
func (p *prober) stop() probes {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.timer.Stop()
	return p.probes
}

// due is called when the timer has fired. Unless the peer has been silent for too long, the caller
// sends a probe. If the peer has just become suspect, the next response is signaled on responses.
//
// A missing response does not count against the connection c while the peer's kernel acknowledges
// the probes, for up to slowMax. The peer is then slow, and would take a reset for this node's death.
func (p *prober) due(c net.Conn) (suspect, silent bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.skipped && !p.acknowledged() {
		p.probes.sent()
	}
	if p.probes.outstanding > 0 && now.Sub(p.probes.sentAt) < p.slowMax && sockio.Delivers(c, now.Sub(p.last)) {
		p.restart(now)
		return false, false
	}
	if p.probes.outstanding >= silentProbes+p.probes.more(p.interval) {
		return false, true
	}
	p.send(now)
	suspect = p.probes.outstanding == suspectProbes
	p.notify = p.notify || suspect
	return suspect, false
}

// hurry is called when another connection to the peer is suspect. The caller sends a probe, whose
// response is due as soon as on an urgent lane.
func (p *prober) hurry() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.probes.outstanding == 0 {
		p.send(time.Now())
	}
	p.timer.Reset(probeInterval[kindUrgent])
}

// accompanies is called before messages are written, and reports whether the caller must send a
// probe with them.
func (p *prober) accompanies() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.probes.outstanding > 0 {
		return false
	}
	now := time.Now()
	if !p.quiet && now.Sub(p.last) < p.interval*3/4 {
		return false
	}
	// The tolerance for a slow peer shrinks only with responses.
	maySkip := !p.quiet && now.Before(p.skipUntil) && p.probes.more(p.interval) == 0
	acknowledged := (maySkip || p.skipped) && p.acknowledged()
	switch {
	case maySkip && acknowledged:
		p.restart(now)
		p.skipped = true
	case p.skipped && !acknowledged: // this is the skipped probe, whose timer keeps running
		p.probes.sent()
		p.skipped = false
	default:
		p.send(now)
	}
	return !p.skipped
}

// send counts a probe and restarts the timer. The caller holds mu.
func (p *prober) send(now time.Time) {
	p.probes.sent()
	p.restart(now)
}

// restart sets the timer for the response to a probe. The caller holds mu.
func (p *prober) restart(now time.Time) {
	p.last, p.quiet, p.skipped = now, false, false
	p.timer.Reset(p.interval)
}

// onResponse is called when the peer has responded to a probe.
func (p *prober) onResponse() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.probes.onResponse()
	now, wait := time.Now(), p.interval
	p.skipUntil = now.Add(skipMax)
	if p.used.Swap(false) {
		p.busyUntil = now.Add(quietAfter)
	}
	if p.quiet = now.After(p.busyUntil); p.quiet {
		wait = p.quietInterval()
		wait -= now.Sub(p.origin) % wait
	}
	p.timer.Reset(wait)
	if p.notify {
		p.notify = false
		select {
		case p.responses <- struct{}{}:
		default:
		}
	}
}

// read reads probe responses until the connection ends.
func (p *prober) read(c net.Conn) {
	var b [16]byte
	for {
		if _, err := c.Read(b[:]); err != nil {
			return
		}
		p.onResponse()
	}
}
