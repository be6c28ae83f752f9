package network

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
)

// Some interfaces stop sending while they keep their carrier. That looks the same as a network on which
// everything else is off, so the machine acts only when it has no connection left to lose.
const (
	// resetAfter is the silence after which an interface is reset. The pause then doubles.
	resetAfter    = 3 * time.Minute
	resetPauseMax = time.Hour
	rebootAfter   = 15 * time.Minute
	// renegotiateMax is how long a reset may take the carrier away.
	renegotiateMax = time.Minute
	resetShownFor  = 24 * time.Hour
	witnessesMax   = 4
)

// observation is one observation of an interface with its VLANs.
type observation struct {
	carrier, received bool
	// known counts the machines that should respond. A gateway counts twice: one other machine may be a
	// laptop, whose absence is no reason for a reboot.
	known int
}

// stall decides when to reset an interface. It does no I/O.
type stall struct {
	silent                       bool
	lost                         int // hearing.known when something last responded
	since, nextReset, hadCarrier time.Duration
	shownUntil                   time.Duration
}

// observe reports whether to reset the interface now, and whether resets have not helped.
func (s *stall) observe(now time.Duration, h observation) (reset, hopeless bool) {
	if h.carrier {
		s.hadCarrier = now
	}
	switch {
	case h.received:
		s.silent, s.lost = false, h.known
	case !h.carrier:
		if now-s.hadCarrier > renegotiateMax {
			s.silent, s.lost = false, 0
		}
	case h.known == 0:
	case !s.silent:
		s.silent, s.since, s.nextReset = true, now, now+resetAfter
	case now >= s.nextReset:
		s.nextReset, s.shownUntil = now+min(now-s.since, resetPauseMax), now+resetShownFor
		return true, false
	default:
		return false, s.lost > 1 && now-s.since >= rebootAfter
	}
	return false, false
}

// recoverStalls resets silent interfaces, and calls Config.Stalled if that has not helped.
func (n *Network) recoverStalls(now time.Duration) {
	if on := n.config.Settings.StallRecovery; on != nil && !*on {
		return
	}
	neighbours, err := netlink.NeighList(0, netlink.FAMILY_ALL)
	if err != nil {
		return // the next reconciliation tries again
	}
	cards, serving := map[string]observation{}, false
	for _, p := range n.ports {
		card, received := cmp.Or(p.Parent, p.Name), p.carrier && p.receives(neighbours)
		if p.stall.silent && !received && now-p.stall.since > resetPauseMax {
			p.witnesses = nil // they have left
		}
		known := cards[card].known + len(p.witnesses)
		for _, h := range p.health {
			if h.everResponded || !received { // otherwise the link works, and the gateway does not exist
				known += 2
			}
		}
		cards[card] = observation{cards[card].carrier || p.carrier, cards[card].received || received, known}
		serving = serving || (received && !p.UplinkOnly)
	}
	for name, h := range cards {
		p := n.ports[name]
		reset, hopeless := p.stall.observe(now, h)
		if reset { // the next reconciliation brings it up again
			n.problem(name+": reset", netlink.LinkSetDown(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: p.index}}))
		}
		if hopeless && !serving && n.config.Stalled != nil {
			p.stall.lost = 0
			n.config.Stalled(name)
		}
	}
}

// receives reports whether a neighbour has recently responded on the link, which shows that sending
// works. If none has, it probes those that it knows.
func (p *port) receives(neighbours []netlink.Neigh) (received bool) {
	var witnesses []netip.Addr
	machines := map[string]bool{}
	for _, states := range []int{netlink.NUD_REACHABLE, netlink.NUD_STALE | netlink.NUD_DELAY | netlink.NUD_PROBE} {
		for _, other := range neighbours {
			address, ok := netip.AddrFromSlice(other.IP)
			if !ok || other.LinkIndex != p.index || other.State&states == 0 || machines[string(other.HardwareAddr)] {
				continue
			}
			machines[string(other.HardwareAddr)] = true
			witnesses, received = append(witnesses, address.Unmap()), received || states == netlink.NUD_REACHABLE
		}
	}
	for _, h := range p.health {
		received = received || h.responds
	}
	witnesses = witnesses[:min(len(witnesses), witnessesMax)]
	if received {
		p.witnesses = witnesses
		return true
	}
	for _, address := range slices.Concat(witnesses, without(p.witnesses, witnesses)) {
		gatewayReachable(p.index, address, false)
	}
	return false
}
