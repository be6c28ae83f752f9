package hub

import "cairn/engine/services/mqtt/state"

// listing says in which lists a waiter is.
type listing uint8

const (
	listedReady listing = 1 << iota
	listedUncommitted
	listedStarved
	listedMiss
	listedCompleted
)

// waiter is the part of a connection, a group or a query through which it is scheduled.
type waiter struct {
	hub    *Hub
	listed listing
	// run does as much of the owner's work as is possible now.
	run func()
}

// mark returns false if the waiter is in that list already.
func (w *waiter) mark(in listing) bool {
	was := w.listed
	w.listed |= in
	return was&in == 0
}

// wake makes the next Flush run the waiter.
func (w *waiter) wake() { w.hub.output.ready.add(w, listedReady) }

type waiters []*waiter

func (l *waiters) add(w *waiter, as listing) {
	if w.mark(as) {
		*l = append(*l, w)
	}
}

func (l *waiters) wake(as listing) {
	for _, w := range *l {
		w.listed &^= as
		w.wake()
	}
	*l = emptied(*l)
}

// output is what the connections share.
type output struct {
	// uncommitted wait for the next commit, and starved for other connections to return credit.
	ready, uncommitted, starved waiters
	// borrowed is the sum of the connections' unwritten bytes beyond creditMin.
	borrowed int
	// buffered is the memory of all waiting deliveries with QoS 0.
	buffered int
	// stallsDue is the earliest time of the next scan for stalled connections.
	stallsDue state.Time

	scratch     []byte
	identifiers []uint32
}

func (h *Hub) flushOutput() {
	o := &h.output
	for i := 0; i < len(o.ready); i++ { // a waiter may wake others
		w := o.ready[i]
		w.listed &^= listedReady
		w.run()
	}
	o.ready = emptied(o.ready)
}

// fairShare returns how much of a shared buffer one connection may have: half of what is free.
// A large message may exceed that share, so stalled connections can fill the buffer: see closeStalled.
func (h *Hub) fairShare(used int) int { return (h.cfg.Limits.BufferBytes - used) / 2 }

// Written reports that a connection has written n bytes of its output.
func (h *Hub) Written(c *Conn, n int) {
	if !c.closed {
		c.addUnwritten(-min(n, c.unwritten))
		c.resume()
	}
}

func (c *Conn) addUnwritten(n int) {
	o := &c.hub.output
	if n < 0 || c.unwritten <= creditMin {
		c.progressAt = c.hub.now
	}
	o.borrowed += max(c.unwritten+n, creditMin) - max(c.unwritten, creditMin)
	if c.unwritten += n; n < 0 && c.hub.fairShare(o.borrowed) > 0 {
		o.starved.wake(listedStarved)
	}
}

// hasCredit reports whether a packet may be sent now. If not, w is woken when that may have changed.
func (c *Conn) hasCredit(size int, w *waiter) bool {
	o := &c.hub.output
	if c.unwritten+size <= creditMin || max(c.unwritten-creditMin, 0) < min(c.hub.fairShare(o.borrowed), creditMax) {
		return true
	}
	if c.unwritten < ReportBytes { // no call of Written is due
		o.starved.add(w, listedStarved)
	}
	return false
}

// write takes the result of appending to c.out.
func (c *Conn) write(out []byte) {
	c.addUnwritten(len(out) - len(c.out))
	c.out = out
}

// respond is write for a response, which needs no credit.
func (c *Conn) respond(out []byte) {
	if !c.closed {
		c.hub.traffic.responses++
		c.write(out)
		c.wake()
	}
}

// flush sends the responses, and as many messages as possible, in one write.
func (c *Conn) flush() {
	const keptBytesMax = 128
	h, own := c.hub, c.out
	c.out = append(h.output.scratch[:0], own...)
	if c.receiving() {
		c.deliver()
	}
	if len(c.out) > 0 {
		h.traffic.bytesSent += int64(len(c.out))
		h.effects.Send(c.tag, c.out)
	}
	if h.output.scratch, c.out = c.out, nil; cap(own) <= keptBytesMax {
		c.out = own[:0]
	}
}
