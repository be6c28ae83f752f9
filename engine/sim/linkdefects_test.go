package sim

import "time"

// defect is a lasting fault of the path from one node to another.
type defect uint8

const (
	_ defect = iota
	// noLargePackets drops packets above packetBytesMax, as a wrong MTU does. TCP delivers nothing
	// that follows such a packet on the same connection.
	noLargePackets
	// noPackets drops all packets.
	noPackets
	// noDial drops the connections that the sender opens, as a firewall or NAT does. Connections
	// that the receiver opens work in both directions.
	noDial
)

const (
	packetBytesMax = 1400
	// blockedMax is how long the link takes to give up a connection that is stuck.
	blockedMax = 5 * time.Second
	// retransmitEvery is how often a stuck connection checks whether the defect has ended.
	retransmitEvery = time.Second
)

func (n *network) defect(from, to uint64) defect { return n.defects[[2]uint64{from, to}] }

// impair gives a path a defect until repair is called.
func (n *network) impair(from, to uint64, d defect) {
	if n.defects == nil {
		n.defects, n.blocked = map[[2]uint64]defect{}, map[lane]time.Duration{}
	}
	n.defects[[2]uint64{from, to}] = d
	if d == noPackets {
		n.cuts[[2]uint64{from, to}] = lossy
	}
}

func (n *network) repair() {
	clear(n.defects)
	clear(n.blocked)
	clear(n.cuts)
}

// drops reports whether a write of this size never arrives.
func (n *network) drops(from, to uint64, size int) bool {
	d := n.defect(from, to)
	return d == noPackets || (d == noLargePackets && size > packetBytesMax)
}

// blocks reports whether a defect loses a message, and notifies the sender as the link would.
func (n *network) blocks(from *process, l lane, size int) bool {
	switch d := n.defect(l.from, l.to); {
	case d == noDial:
		n.w.sched.After(n.latency(), "lost", func() { from.link.lost(l) })
	case d != noLargePackets:
		return false
	case n.w.now() < n.blocked[l]:
	case size > packetBytesMax:
		n.blocked[l] = n.w.now() + blockedMax
		n.w.sched.After(blockedMax, "lost", func() { from.link.lost(l) })
	default:
		return false
	}
	n.w.trace("link %d to %d protocol %d %d bytes urgent %v blocked", l.from, l.to, l.protocol, size, l.urgent)
	return true
}

// stuck reports whether a defect holds back the next chunk on its way to one end of the cable.
func (c *cable) stuck(to int) bool {
	dialer, listener := c.ends[0].p.nodeID.id, c.ends[1].p.nodeID.id
	return c.n.defect(dialer, listener) == noDial || c.n.drops(c.ends[1-to].p.nodeID.id, c.ends[to].p.nodeID.id, len(c.ends[to].coming[0]))
}
