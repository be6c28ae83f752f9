package hub

import (
	"maps"
	"slices"

	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/state"
)

// assignedMax limits a member's unacknowledged messages, so that the first member to connect does not
// take a whole backlog.
const assignedMax = 128

// dispatch gives the messages of a shared subscription to its members in turn.
type dispatch struct {
	waiter
	*state.Group
	next int64 // no entry below this sequence number is pending, except for an absent member
	turn int   // the index of the next member
}

// assignments are the messages of groups that a connection has in flight.
type assignments struct {
	byID   map[uint16]assignment
	lastID uint16
}

type assignment struct {
	from     *dispatch
	sequence int64
}

func (h *Hub) dispatchOf(g *state.Group) *dispatch {
	d, ok := g.Dispatch.(*dispatch)
	if !ok {
		d = &dispatch{Group: g}
		d.waiter, g.Dispatch = waiter{hub: h, run: d.assignAll}, d
	}
	return d
}

// rewind returns to the skipped entries, because the members have changed.
func (d *dispatch) rewind() {
	d.next = d.Head
	d.wake()
}

// leaveGroups precedes the end of subscriptions. A group loses its messages with its last member.
func (h *Hub) leaveGroups(cause state.Cause, subscriptions ...*state.Subscription) {
	for _, sub := range subscriptions {
		switch g := sub.Group; {
		case g == nil:
		case len(g.Members) == 1:
			h.count(cause, g.Undelivered(g.Tail()), g.Filter)
		default:
			h.dispatchOf(g).rewind()
		}
	}
}

// pick returns the next member that the function accepts, or nil.
func (d *dispatch) pick(accept func(*state.Subscription, *Conn) bool) *state.Subscription {
	for i := range d.Members {
		at := (d.turn + i) % len(d.Members)
		if member := d.Members[at]; accept(member, connOf(member.Session)) {
			d.turn = at + 1
			return member
		}
	}
	return nil
}

// pickForBuffer chooses the member for a message with QoS 0. It prefers those that keep up.
func (d *dispatch) pickForBuffer(m *state.Message) *state.Subscription {
	allowed := func(_ *state.Subscription, c *Conn) bool { return c != nil && c.rights.MayReceive(m.Topic) }
	if member := d.pick(func(s *state.Subscription, c *Conn) bool { return allowed(s, c) && c.canBuffer() }); member != nil {
		return member
	}
	return d.pick(allowed)
}

func (d *dispatch) assignAll() {
	if !slices.ContainsFunc(d.Members, func(m *state.Subscription) bool { return connOf(m.Session).receiving() }) {
		return
	}
	for d.next = max(d.next, d.Head); d.next < d.Tail(); d.next = max(d.next+1, d.Head) {
		if e := d.At(d.next); e.Stage == state.Pending && !d.assign(e) {
			return
		}
	}
}

// assign sends, drops or skips the next entry, and returns false if it must wait.
func (d *dispatch) assign(e *state.Entry) bool {
	m, ready := d.hub.fetch(e.ID, &d.waiter)
	if !ready {
		return false
	}
	var p packet.Publish
	var cause state.Cause
	eligible := false
	member := d.pick(func(member *state.Subscription, c *Conn) (ok bool) {
		if c == nil {
			return false
		}
		p = packet.Publish{QoS: member.Options.QoS()}
		cause, ok = c.prepare(m, &p, member)
		eligible = eligible || ok
		return ok && c.receiving() && c.window.inFlight < c.window.size && len(c.shared.byID) < assignedMax &&
			c.hasCredit(p.Size(c.version), &d.waiter)
	})
	if member == nil {
		if eligible || d.awaitsAbsentMember(m) {
			return !eligible
		}
		d.hub.count(cause, 1, d.Filter)
		d.complete(e)
		return true
	}
	c := connOf(member.Session)
	if p.Retain = m.Retain && member.Options.Has(packet.RetainAsPublished); p.QoS == 0 {
		d.complete(e)
	} else {
		e.Stage, p.ID = state.Assigned, c.shared.add(assignment{d, d.next})
		c.window.occupy(d.hub.now)
	}
	c.transmit(m, &p)
	c.wake()
	return true
}

// awaitsAbsentMember keeps a member without rights from discarding the messages of the others.
func (d *dispatch) awaitsAbsentMember(m *state.Message) bool {
	return m != nil && !m.Expires.Passed(d.hub.now) && slices.ContainsFunc(d.Members, func(member *state.Subscription) bool {
		x := member.Session
		return !x.Present && d.hub.mayQueue(x, m.Topic) && d.hub.rightsOf(identityOf(x)).MayReceive(m.Topic)
	})
}

func (d *dispatch) complete(e *state.Entry) {
	h := d.hub
	e.Stage = state.Done
	if h.state.PopDone(&d.Queue); d.mark(listedCompleted) {
		h.log.completedGroups = append(h.log.completedGroups, d)
		h.log.commitHeadsWithin(lazily)
	}
}

// completedBelow returns the record that removes the entries below a sequence number.
func (d *dispatch) completedBelow(sequence int64) *state.GroupCompleted {
	r := &state.GroupCompleted{Filter: d.Filter, BelowID: d.hub.log.Next}
	if e := d.At(sequence); e != nil {
		r.BelowID = e.ID
	}
	return r
}

// add returns an unused packet ID above those of the session's queue.
func (a *assignments) add(one assignment) uint16 {
	if a.byID == nil {
		a.byID = map[uint16]assignment{}
	}
	for used := true; used; _, used = a.byID[a.lastID] {
		a.lastID = max(a.lastID+1, state.Window+1)
	}
	a.byID[a.lastID] = one
	return a.lastID
}

func (c *Conn) onSharedAck(ack packet.Ack) error {
	if ack.Type != packet.PUBACK {
		return packet.ProtocolError
	}
	a := c.shared.byID[ack.ID]
	delete(c.shared.byID, ack.ID)
	c.window.inFlight--
	c.window.acknowledged(c.hub.now)
	if e := a.from.At(a.sequence); e != nil {
		a.from.complete(e)
	}
	c.resume()
	return nil
}

// returnAssignments lets other members have the messages that the connection has not acknowledged.
func (c *Conn) returnAssignments() {
	for _, id := range slices.Sorted(maps.Keys(c.shared.byID)) {
		a := c.shared.byID[id]
		if e := a.from.At(a.sequence); e != nil {
			e.Stage, a.from.next = state.Pending, min(a.from.next, a.sequence)
			a.from.wake()
		}
	}
	c.shared.byID = nil
}
