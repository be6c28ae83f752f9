package hub

import (
	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/state"
)

// window is a connection's progress through its session's queue.
type window struct {
	// next is the sequence number of the first entry that this connection has not sent.
	next int64
	// inFlight counts the entries before next that are not done, and the assignments of groups.
	// exactlyOnce counts those with QoS 2.
	size, inFlight, exactlyOnce int
	pace                        pace
	// committedHead is the head that a new hub would find at least. loggedHead replaces it once the
	// record at loggedAt is committed.
	committedHead, loggedHead, loggedAt int64
}

func (w *window) settle(committed int64) {
	if w.loggedAt < committed {
		w.committedHead = max(w.committedHead, w.loggedHead)
	}
}

func (w *window) logged(head, offset, committed int64) {
	if w.settle(committed); w.loggedAt < committed { // or else a steady load could postpone it forever
		w.loggedHead, w.loggedAt = head, offset
	}
}

// headDelay returns how long the head may wait for its record before packet IDs become scarce.
func (w *window) headDelay() state.Time {
	if w.next-max(w.committedHead, w.loggedHead) > state.Window/2 {
		return soon
	}
	return lazily
}

// outcome is the result of an attempt to send a message.
type outcome uint8

const (
	sent outcome = iota
	skipped
	blocked
)

// deliver sends from the queue and the buffer, in the order of publication.
func (c *Conn) deliver() {
	for progress := true; progress; {
		c.window.next = max(c.window.next, c.session.Head)
		e, waiting := c.session.At(c.window.next), c.buffer.deliveries
		switch {
		case e != nil && (len(waiting) == 0 || waiting[0].follows(e.ID) && e.ID < c.hub.log.committed):
			progress = c.sendEntry(e)
		case len(waiting) > 0:
			progress = c.sendBuffered()
		default:
			progress = false
		}
	}
}

// sendEntry works on the next entry, and returns false if it must wait.
func (c *Conn) sendEntry(e *state.Entry) bool {
	x, w := c.session, &c.window
	sequence := w.next
	if e.Stage == state.Done {
		w.next++
		return true
	}
	if !c.hasPacketID(e) {
		return false
	}
	result, repeated := skipped, sequence < x.Sent
	if e.NeedsMessage() {
		m, ready := c.hub.fetch(e.ID, &c.waiter)
		if !ready {
			return false
		}
		p := packet.Publish{QoS: e.QoS, Retain: e.Retain, Duplicate: repeated, ID: state.PacketID(sequence)}
		if result = c.offer(m, &p, nil); result == blocked {
			return false
		}
	}
	w.next++
	x.Sent = max(x.Sent, w.next)
	w.occupy(c.hub.now)
	w.exactlyOnce += int(e.QoS) - 1
	switch {
	case result == sent:
	case e.QoS == 2 && repeated:
		// The client may have stored the packet ID. Without PUBREL, it would take a later message with
		// that ID for a repetition.
		c.sendRelease(sequence)
	default:
		c.complete(e)
	}
	return true
}

// hasPacketID reports whether the flow limits allow the next entry. A packet ID is used again only
// after its completion is committed, or a new hub would send PUBREL for the wrong message.
func (c *Conn) hasPacketID(e *state.Entry) bool {
	h, x, w := c.hub, c.session, &c.window
	if w.inFlight >= w.size || w.next >= x.Head+state.Window || e.QoS == 2 && c.version != packet.V5 && w.exactlyOnce >= exactlyOnceMax {
		return false
	}
	if w.settle(h.log.committed); x.Persistent && w.next >= w.committedHead+state.Window {
		c.logHead(atOnce)
		h.output.uncommitted.add(&c.waiter, listedUncommitted)
		return false
	}
	return true
}

// offer sends a message, or counts why it never can. m is nil if the message is lost. p has the
// flags and the packet ID. via is the subscription, or nil for all that match.
func (c *Conn) offer(m *state.Message, p *packet.Publish, via *state.Subscription) outcome {
	if cause, ok := c.prepare(m, p, via); !ok {
		c.hub.drop(c.session, cause, 1)
		return skipped
	}
	if !c.hasCredit(p.Size(c.version), &c.waiter) {
		return blocked
	}
	c.transmit(m, p)
	return sent
}

// prepare completes p, or returns why the client cannot get the message.
func (c *Conn) prepare(m *state.Message, p *packet.Publish, via *state.Subscription) (_ state.Cause, ok bool) {
	h := c.hub
	switch {
	case m == nil:
		return state.DroppedDamage, false
	case m.Expires.Passed(h.now):
		return state.DroppedExpired, false
	case !c.rights.MayReceive(m.Topic):
		return state.DroppedDenied, false
	}
	ids := h.output.identifiers[:0]
	if via != nil && via.ID != 0 {
		ids = append(ids, via.ID)
	} else if via == nil && c.identified {
		ids = h.state.AppendIdentifiers(ids, c.session, m.Topic)
	}
	h.output.identifiers = ids
	p.Topic, p.Payload, p.Properties, p.Expiry, p.SubscriptionIDs = m.Topic, m.Payload, m.Properties, h.lifetime(m), ids
	return state.DroppedTooLarge, c.fits(p.Size(c.version))
}

func (c *Conn) transmit(m *state.Message, p *packet.Publish) {
	if c.tap {
		c.beginTapOutput(packet.Success, c.session.Dropped)
		c.write(state.AppendMessage(c.out, m))
		return
	}
	if c.aliases.outgoingMax > 0 {
		c.abbreviate(p)
	}
	c.write(packet.AppendPublish(c.out, c.version, p))
	c.sent++
	c.hub.sent++
	c.hub.traffic.payloadBytesSent += int64(len(m.Payload))
}

// lifetime returns the remaining seconds of a message that has not expired, or 0 for no limit.
func (h *Hub) lifetime(m *state.Message) uint32 {
	if m.Expires == 0 {
		return 0
	}
	return uint32(min(m.Expires-h.now+999, state.Seconds(m.Expiry)) / 1000)
}
