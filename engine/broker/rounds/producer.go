package rounds

import (
	"math"
	"time"
)

const (
	// A connection that sends more than this in a round is a bulk load, which fills its batches anyway.
	bulkBytes, bulkRequests = 16 << 10, 64
	// idempotentMax is how many requests an idempotent producer may have in flight (KIP-98).
	idempotentMax = 5
	// A producer counts as waiting if promptMin requests in a row each follow the previous response within
	// promptWithin. That leaves it time to wait for the other brokers in between.
	promptMin, promptWithin = 3, 10 * period
	// tolerance is the share by which a rate may change, beyond chance, and still count as the same.
	tolerance = 0.15
	// recheckAfter is how often the rate is measured again without rounds.
	recheckAfter = time.Minute
	// A connection that rounds have slowed down is exempt for pauseMin, and four times as long after each
	// further attempt.
	pauseMin, pauseMax = 2 * time.Second, 5 * time.Minute
)

// Kind classifies a producer by its latest request.
type Kind uint8

const (
	// Unsuited means that the response does not wait for the commits of several replicas, or that the
	// request is one of the steps of a transaction.
	Unsuited Kind = iota
	// Plain is a producer that may have any number of requests in flight.
	Plain
	// Idempotent is a producer with a producer id.
	Idempotent
)

// Request describes a Produce request at its arrival.
type Request struct {
	Kind  Kind
	Bytes int
	// InFlight is the number of earlier requests on the connection that have no response yet.
	InFlight int
	// SinceResponse and SinceRequest are the times since the connection's latest response was sent, and
	// since its latest request was handled.
	SinceResponse, SinceRequest time.Duration
}

// Producer decides whether the requests of one connection may be held. It is pure, and its zero value
// is ready for use.
//
// A producer that waits for responses would lose throughput. One request at a time is easy to recognize,
// and so is the limit of an idempotent producer. Any other limit shows only when the rate falls, so the
// rate with rounds is compared with the rate without them.
type Producer struct {
	began           time.Duration // start of the current window
	requests, bytes int
	limited         int  // requests of the window that were the last one allowed in flight
	prompt          int  // see promptMin
	waited          bool // the latest admitted request has waited for its round

	holding            bool
	baseline           float64 // requests per round while none was held
	measured           time.Duration
	pause, pausedUntil time.Duration
}

// admits records a request, and reports whether it may be held.
func (p *Producer) admits(now time.Duration, r Request) bool {
	if now-p.began >= window {
		p.endWindow(now)
	}
	p.requests, p.bytes = p.requests+1, p.bytes+min(r.Bytes, math.MaxInt32-p.bytes)
	if r.Kind == Idempotent && r.InFlight >= idempotentMax-1 {
		p.limited++
	}
	if r.InFlight == 0 && r.SinceResponse < promptWithin {
		p.prompt = min(p.prompt+1, promptMin)
	} else {
		p.prompt = 0
	}
	return p.holding && r.Kind != Unsuited && r.Bytes < bulkBytes && p.prompt < promptMin
}

// endWindow decides whether the requests of the next window are held.
func (p *Producer) endWindow(now time.Duration) {
	rounds, requests := float64(now-p.began)/float64(period), float64(p.requests)
	expected := p.baseline * rounds
	margin := tolerance*expected + 2*math.Sqrt(expected+1)
	bulk := float64(p.bytes) > bulkBytes*rounds || requests > bulkRequests*rounds
	waits := float64(p.limited) > rounds/4
	switch {
	case !p.holding:
		p.baseline, p.measured = requests/rounds, now
		p.holding = p.requests > 0 && !bulk && !waits && now >= p.pausedUntil
	case waits || requests < expected-margin:
		p.pause = min(max(4*p.pause, pauseMin), pauseMax)
		p.holding, p.pausedUntil = false, now+p.pause
	case bulk || requests > expected+margin: // the load has changed
		p.holding = false
	case now-p.measured >= recheckAfter:
		p.holding, p.pause = false, 0
	default:
		p.pause -= p.pause / 8
	}
	p.began, p.requests, p.bytes, p.limited = now, 0, 0, 0
}
