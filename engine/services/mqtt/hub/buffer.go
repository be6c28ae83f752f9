package hub

import (
	"bytes"

	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/state"
)

// About the memory of a delivery, and of a message besides its content.
const deliveryCost, bufferedCost = 32, 160

// buffer holds a connection's deliveries with QoS 0.
type buffer struct {
	deliveries []delivery
	bytes      int
}

// delivery has either one message or a scan.
type delivery struct {
	message *buffered
	scan    *retainedScan
	via     *state.Subscription // set for a shared subscription
	retain  bool
}

// buffered is a message that the buffers of all its subscribers share.
type buffered struct {
	state.Message
	after      int64 // the messages with lower IDs were published before it
	references int
}

// retainedScan finds the retained messages of a new subscription one by one, so that any number of
// them takes no memory.
type retainedScan struct {
	state.Subscription
	from string
	// before is the log's end when the client subscribed. Later messages reach it as live ones.
	before int64
}

func newBuffered(m *state.Message, after int64) *buffered {
	b := &buffered{Message: *m, after: after}
	b.Payload, b.Properties = bytes.Clone(m.Payload), bytes.Clone(m.Properties)
	return b
}

func (b *buffered) cost() int { return bufferedCost + b.Size() }

// follows reports whether the delivery is newer than the message with this ID.
func (d *delivery) follows(id int64) bool { return d.message != nil && id < d.message.after }

func (h *Hub) broadcaster(b *buffered, targets []state.Target) func() {
	return func() { h.broadcast(b, targets) }
}

// broadcast adds a message to the buffers of the targets that are still connected.
func (h *Hub) broadcast(b *buffered, targets []state.Target) {
	for _, t := range targets {
		d := delivery{message: b, retain: t.Retain}
		if t.Group != nil {
			if d.via = h.dispatchOf(t.Group).pickForBuffer(&b.Message); d.via == nil {
				continue
			}
			t.Session, d.retain = d.via.Session, b.Retain && d.via.Options.Has(packet.RetainAsPublished)
		}
		switch c := connOf(t.Session); {
		case c == nil:
		case !c.rights.MayReceive(b.Topic):
			h.drop(t.Session, state.DroppedDenied, 1)
		case c.canBuffer():
			c.push(d)
		default:
			h.drop(t.Session, state.DroppedSlow, 1)
		}
	}
}

// canBuffer first sends what it can, so that a burst of input costs a fast subscriber nothing.
func (c *Conn) canBuffer() bool {
	h := c.hub
	if c.buffer.bytes >= h.fairShare(h.output.buffered) && c.unwritten < creditMin {
		c.flush()
	}
	return c.buffer.bytes < h.fairShare(h.output.buffered) || c.buffer.bytes == 0 && h.output.buffered < 2*h.cfg.Limits.BufferBytes
}

// bufferRetained runs the whole search once, so that its cost counts against examinedMax.
func (c *Conn) bufferRetained(sub *state.Subscription) {
	scan := &retainedScan{Subscription: *sub, before: c.hub.log.Next}
	found := false
	for _, v := range c.hub.state.Retained.Matching(sub.Filter, "") {
		found = found || scan.wants(v, c.hub.now)
	}
	if found {
		c.push(delivery{scan: scan})
	}
}

func (c *Conn) push(d delivery) {
	c.buffer.deliveries = append(c.buffer.deliveries, d)
	c.charge(d, 1)
	c.wake()
}

func (c *Conn) pop() {
	b := &c.buffer
	c.charge(b.deliveries[0], -1)
	if b.deliveries[0], b.deliveries = (delivery{}), b.deliveries[1:]; len(b.deliveries) == 0 {
		b.deliveries = nil
	}
}

// charge accounts for a delivery that is added (1) or removed (-1).
func (c *Conn) charge(d delivery, sign int) {
	own, o := deliveryCost, &c.hub.output
	if b := d.message; b == nil {
		own += bufferedCost + len(d.scan.Filter)
	} else {
		c.buffer.bytes += sign * b.cost()
		if b.references += sign; b.references == max(sign, 0) {
			o.buffered += sign * b.cost()
		}
	}
	c.buffer.bytes += sign * own
	o.buffered += sign * own
}

// discardBuffer counts the messages only if the client was behind, rather than just leaving.
func (c *Conn) discardBuffer() {
	for len(c.buffer.deliveries) > 0 {
		if c.unwritten > creditMin && c.buffer.deliveries[0].message != nil {
			c.hub.drop(c.session, state.DroppedSlow, 1)
		}
		c.pop()
	}
}

// sendBuffered works on the first delivery, and returns false if it must wait.
func (c *Conn) sendBuffered() bool {
	d := c.buffer.deliveries[0]
	if d.scan != nil {
		return c.sendRetained(d.scan)
	}
	if c.offer(&d.message.Message, &packet.Publish{Retain: d.retain}, d.via) == blocked {
		return false
	}
	c.pop()
	return true
}

func (c *Conn) sendRetained(scan *retainedScan) bool {
	id, found := scan.next(c.hub)
	if _, subscribed := c.session.Find(scan.Filter); !found || !subscribed {
		c.pop()
		return true
	}
	if c.rights.MayReceive(scan.from) {
		m, ready := c.hub.fetch(id, &c.waiter)
		switch {
		case !ready:
			return false
		case m == nil:
			c.hub.forgetRetained(scan.from)
		case c.offer(m, &packet.Publish{Retain: true}, &scan.Subscription) == blocked:
			return false
		}
	}
	scan.from += "\x00"
	return true
}

// next moves to the next message that is delivered with QoS 0. The others are in the session's queue.
func (s *retainedScan) next(h *Hub) (id int64, found bool) {
	for name, v := range h.state.Retained.Matching(s.Filter, s.from) {
		if s.wants(v, h.now) {
			s.from = name
			return v.ID, true
		}
	}
	return 0, false
}

func (s *retainedScan) wants(v state.Retained, now state.Time) bool {
	return v.ID < s.before && min(v.QoS, s.Options.QoS()) == 0 && !v.Expires.Passed(now)
}

// forgetRetained deletes a retained message whose record is lost.
func (h *Hub) forgetRetained(name string) {
	h.count(state.DroppedDamage, 1, name)
	h.record(&state.Retention{Topic: name, Delete: true}, lazily)
}
