package server

import (
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/services/mqtt/packet"
)

const pingRequest, pingResponse = "\xc0\x00", "\xd0\x00"

// pingDelay is how long the hub has to respond to a ping.
const pingDelay = 500 * time.Millisecond

// pings responds to a client's pings when the hub is late, because it waits for a disk or slows the
// publisher. Responding at once would be simpler, but some clients use a ping to learn that their
// earlier packets were processed.
type pings struct {
	// respond writes n responses, or returns false if it cannot yet. It may be nil.
	respond func(n int) bool
	// open counts the pings to which the hub has not responded.
	open atomic.Int64

	mu sync.Mutex // protects the following; only the outbox's lock is taken while it is held
	// early is the part of open that has a response from this node.
	early int64
	timer *time.Timer // nil unless it is running
}

func (p *pings) requested(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open.Add(int64(n))
	if p.timer == nil && p.respond != nil {
		p.timer = time.AfterFunc(pingDelay, p.respondEarly)
	}
}

func (p *pings) respondEarly() {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch open := p.open.Load(); {
	case p.timer == nil:
	case p.respond(int(open - p.early)):
		p.early = open
		p.stopTimer()
	default:
		p.timer.Reset(pingDelay)
	}
}

// pass writes the hub's packets, without the responses that the client already has.
func (p *pings) pass(data []byte, to *outbox) {
	if p.open.Load() == 0 {
		to.write(data)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	start := 0
	for at := 0; at < len(data) && p.open.Load() > 0; {
		f, size, err := packet.Split(data[at:])
		if err != nil || size > len(data)-at {
			break
		}
		if f.Type == packet.PINGRESP {
			p.open.Add(-1)
			if p.early > 0 {
				to.write(data[start:at])
				p.early, start = p.early-1, at+size
			}
		}
		at += size
	}
	to.write(data[start:])
	if p.open.Load() == p.early {
		p.stopTimer()
	}
}

func (p *pings) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopTimer()
}

func (p *pings) stopTimer() {
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
	}
}
