package hub

import "cairn/engine/services/mqtt/packet"

// aliasCost is about the memory of an alias besides its topic.
const aliasCost = 48

// aliases are a connection's topic aliases (section 3.3.2.3.4). The server gives its own to the first
// topics that it sends, and never reassigns them.
type aliases struct {
	incoming             map[uint16]string
	outgoing             map[string]uint16
	outgoingMax          int
	bytes, incomingBytes int64
}

// resolveAlias stores a packet's alias, or sets its topic.
func (c *Conn) resolveAlias(p *packet.Publish) error {
	a := &c.aliases
	old, known := a.incoming[p.Alias]
	growth := int64(len(p.Topic) - len(old))
	if !known {
		growth += aliasCost
	}
	switch {
	case p.Alias > aliasMax:
		return packet.InvalidAlias
	case p.Topic == "" && !known:
		return packet.ProtocolError
	case p.Topic == "":
		p.Topic = old
		return nil
	case a.incomingBytes+growth > aliasBytesMax:
		return packet.TooLarge
	case !c.hub.reserve(growth, c.session.ID, c.session.User):
		return packet.QuotaExceeded
	case a.incoming == nil:
		a.incoming = map[uint16]string{}
	}
	a.incoming[p.Alias] = p.Topic
	a.incomingBytes += growth
	c.chargeAlias(growth)
	return nil
}

// abbreviate gives an alias to a packet that is about to be sent. It uses only spare memory.
func (c *Conn) abbreviate(p *packet.Publish) {
	const propertyBytesMax = 5 // with the growth of two lengths
	a, h := &c.aliases, c.hub
	switch alias := a.outgoing[p.Topic]; {
	case !c.fits(p.Size(c.version) + propertyBytesMax):
	case alias != 0:
		p.Topic, p.Alias = "", alias
	case len(a.outgoing) < a.outgoingMax && h.freeSessionMemory() > h.cfg.Limits.SessionMemory/4*3:
		if a.outgoing == nil {
			a.outgoing = map[string]uint16{}
		}
		p.Alias = uint16(len(a.outgoing) + 1)
		a.outgoing[p.Topic] = p.Alias
		c.chargeAlias(int64(aliasCost + len(p.Topic)))
	}
}

func (c *Conn) chargeAlias(bytes int64) {
	c.aliases.bytes += bytes
	c.hub.state.Charge(c.session, bytes)
}
