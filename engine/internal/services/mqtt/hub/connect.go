package hub

import (
	"cmp"
	"math"

	"cairn/engine/internal/services/mqtt/packet"
	"cairn/engine/internal/services/mqtt/state"
)

// neverExpires is the session expiry interval of MQTT 3's persistent sessions.
const neverExpires = math.MaxUint32

// Hello opens a connection that a node has authenticated.
type Hello struct {
	Who  Identity
	Node int32
	// Connect has no credentials. Its ClientID is not empty.
	Connect packet.Connect
	// AssignedID and AssignedKeepAlive mean that the node has chosen these values of Connect.
	AssignedID, AssignedKeepAlive bool
	// Tap, if not empty, makes the connection a tap with these subscriptions.
	Tap []packet.Filter
}

// Open opens a connection. The hub passes the tag to its Effects, possibly before Open returns.
func (h *Hub) Open(tag any, hello *Hello) *Conn {
	p := &hello.Connect
	c := &Conn{
		tag: tag, who: hello.Who, rights: h.rightsOf(hello.Who), node: hello.Node, since: h.now,
		version: p.Version, bridge: p.Bridge, tap: len(hello.Tap) > 0, packetBytesMax: cmp.Or(p.PacketBytesMax, math.MaxUint32),
		aliases: aliases{outgoingMax: int(min(p.AliasMax, outgoingAliasMax))},
	}
	c.waiter = waiter{hub: h, run: c.flush}
	record, ack := c.connected(p), hello.connack()
	h.vacate(p.ClientID, c.who)
	if reason := c.admit(p, record, ack); reason.Failed() {
		c.refuse(reason)
		return c
	}
	if ack.SessionPresent = h.takeOver(p.ClientID, p.Clean); ack.SessionPresent {
		record.Persistent, record.Stored = true, true
	}
	h.change(record.Stored, record)
	x := h.state.Session(p.ClientID)
	c.session, x.Connection = x, c
	c.window = window{next: x.Head, committedHead: x.Head, size: int(min(cmp.Or(p.ReceiveMax, inFlightMax), inFlightMax))}
	for _, sub := range x.Subscriptions {
		c.noteSubscription(sub)
	}
	if c.tap {
		c.openTap(hello.Tap)
		return c
	}
	h.connections++
	c.gate(packet.AppendConnack(nil, c.version, ack))
	return c
}

func (hello *Hello) connack() packet.Connack {
	ack := packet.Connack{ReceiveMax: receiveMax, AliasMax: aliasMax, PacketBytesMax: PacketBytesMax}
	if hello.AssignedID {
		ack.AssignedID = hello.Connect.ClientID
	}
	if hello.AssignedKeepAlive {
		ack.KeepAlive = hello.Connect.KeepAlive
	}
	return ack
}

// connected returns the record for a new session.
func (c *Conn) connected(p *packet.Connect) *state.Connected {
	s := state.Settings{User: c.who.User, UserID: c.who.UserID, KeepAlive: p.KeepAlive, Expiry: p.SessionExpiry, WillDelay: p.WillDelay}
	if p.Version != packet.V5 && !p.Clean {
		s.Expiry = neverExpires
	}
	if p.Will != nil {
		s.Will = state.Encode(nil, new(c.messageOf(p.Will)))
	}
	s.Persistent, s.Stored = s.Expiry > 0, s.Expiry > 0 || p.Will != nil
	return &state.Connected{ClientID: p.ClientID, Settings: s}
}

func (c *Conn) admit(p *packet.Connect, record *state.Connected, ack packet.Connack) packet.Reason {
	h, old := c.hub, c.hub.state.Session(p.ClientID)
	cost := (&state.Session{ID: p.ClientID, Settings: record.Settings, Present: true}).Cost()
	if old != nil {
		cost -= old.Cost()
	}
	switch {
	case len(p.ClientID) > clientIDBytesMax:
		h.count(state.RefusedMalformed, 1, p.ClientID)
		return packet.InvalidClientID
	case !c.fits(len(packet.AppendConnack(nil, c.version, ack))):
		h.count(state.RefusedMalformed, 1, p.ClientID)
		return packet.TooLarge
	case old != nil && !ownedBy(old, c.who):
		h.count(state.RefusedOwner, 1, p.ClientID)
		return packet.NotAuthorized
	case p.Will != nil && !mayPublish(c.rights, p.Will.Topic):
		h.deny(p.ClientID, "will on", p.Will.Topic)
		return packet.NotAuthorized
	case !h.reserve(cost, p.ClientID, c.who.User):
		return packet.QuotaExceeded
	}
	return packet.Success
}

// fits reports whether the client accepts a packet of this size.
func (c *Conn) fits(size int) bool { return int64(size) <= int64(c.packetBytesMax) }

func (c *Conn) refuse(reason packet.Reason) {
	if ack := packet.AppendConnack(nil, c.version, packet.Connack{Reason: reason}); c.tap {
		c.beginTapOutput(reason, 0)
	} else if c.fits(len(ack)) {
		c.write(ack)
	}
	c.close()
}

// takeOver closes a client's previous connection, and ends its session unless it can be resumed. As
// in Mosquitto, a will is published only if its connection was still open and its session ends.
func (h *Hub) takeOver(clientID string, clean bool) (resumed bool) {
	x := h.state.Session(clientID)
	if x == nil {
		return false
	}
	if x.EndAt.Passed(h.now) {
		h.deleteSession(x)
		return false
	}
	resumed = !clean && x.Expiry > 0
	if old := connOf(x); old != nil {
		if old.end(packet.TakenOver); resumed {
			h.record(&state.Completed{ClientID: x.ID, Head: x.Head}, atOnce)
		} else {
			h.publishWill(x)
		}
	}
	if !resumed {
		h.leaveGroups(x.Subscriptions...)
		h.change(x.Stored, &state.Ended{ClientID: x.ID})
	}
	return resumed
}
