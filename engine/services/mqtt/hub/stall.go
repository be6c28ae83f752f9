package hub

import (
	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/state"
)

// A connection is stalled if it has borrowed credit, and has not finished a write for this long.
const stallTimeout state.Time = 5000

// starving reports whether the shared buffers are too full for subscribers that are not behind.
func (h *Hub) starving() bool {
	return len(h.output.starved) > 0 || h.output.buffered >= 2*h.cfg.Limits.BufferBytes
}

// closeStalled closes stalled connections, the largest borrower first, while others starve. It
// returns the time of the next check, or 0.
func (h *Hub) closeStalled() state.Time {
	o := &h.output
	if !h.starving() {
		return 0
	}
	if h.now < o.stallsDue {
		return o.stallsDue
	}
	o.stallsDue = h.now + sessionScanInterval
	o.starved.wake(listedStarved) // some may have left
	h.flushOutput()
	var stalled []*Conn
	for _, x := range h.state.Sessions.From("") {
		if c := connOf(x); c != nil && c.unwritten > creditMin && h.now-c.progressAt >= stallTimeout {
			stalled = append(stalled, c)
		}
	}
	for n := len(stalled); n > 0 && h.starving(); n-- {
		c := largestBorrower(stalled)
		h.count(state.ClosedStalled, 1, c.who.ClientID)
		c.abort(packet.QuotaExceeded, state.ReasonTooSlow)
		if h.flushOutput(); !c.closed { // its credit returns after the next commit
			break
		}
	}
	return o.stallsDue
}

func largestBorrower(conns []*Conn) *Conn {
	largest := conns[0]
	for _, c := range conns {
		if c.unwritten > largest.unwritten {
			largest = c
		}
	}
	return largest
}
