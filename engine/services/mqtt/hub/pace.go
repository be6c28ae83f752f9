package hub

import "cairn/engine/services/mqtt/state"

const (
	// The window of a client without a Receive Maximum begins at windowInitial. It shrinks to
	// windowMin at most, which is Mosquitto's fixed window.
	windowInitial, windowMin = 64, 20
	// promptRound is how long the acknowledgements of a whole window may take, besides the latency,
	// for the window to double.
	promptRound state.Time = 250
	latencyMax  state.Time = 1000
)

// pace adapts a window to its client. A device reads packets in order, so all messages in flight
// delay its SUBACK and PINGRESP. But a fast client, or one on a long link, needs a large window.
//
// A round is timed from its first acknowledgement, so a client that acknowledges in batches is prompt.
type pace struct {
	adaptive     bool
	acknowledged int // in this round
	roundAt      state.Time
	// latency is the shortest time that a message in an empty window has taken. sentAt is when the
	// latest such message was sent, or 0 once it is acknowledged.
	latency, sentAt state.Time
}

func newWindow(head int64, receiveMax uint16) window {
	w := window{next: head, committedHead: head, size: int(min(receiveMax, inFlightMax))}
	if receiveMax == 0 {
		w.size, w.pace = windowInitial, pace{adaptive: true, latency: latencyMax}
	}
	return w
}

// occupy counts a message as in flight.
func (w *window) occupy(now state.Time) {
	if w.inFlight == 0 {
		w.pace.acknowledged, w.pace.sentAt = 0, now
	}
	w.inFlight++
}

// acknowledged resizes the window at the end of a round.
func (w *window) acknowledged(now state.Time) {
	p := &w.pace
	if !p.adaptive {
		return
	}
	if p.acknowledged == 0 {
		p.roundAt = now
	}
	if p.sentAt != 0 {
		p.latency, p.sentAt = min(p.latency, now-p.sentAt), 0
	}
	p.acknowledged++
	switch took, prompt := now-p.roundAt, promptRound+p.latency; {
	case took > 3*prompt:
		w.size, p.acknowledged = max(w.size/2, windowMin), 0
	case p.acknowledged < w.size:
	case took <= prompt:
		w.size, p.acknowledged = min(2*w.size, inFlightMax), 0
	default:
		p.acknowledged = 0
	}
}
