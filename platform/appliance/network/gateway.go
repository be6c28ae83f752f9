package network

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
)

// A gateway has failed or recovered when it has been silent, or has responded, for this long.
const (
	gatewayFailTime    = 5 * time.Second
	gatewayRecoverTime = 15 * time.Second
)

// gatewayHealth applies hysteresis to the results of probing a gateway.
type gatewayHealth struct {
	responds, everResponded, failed bool
	since                           time.Duration // when responds last changed
}

// observe records a result, and reports whether failed has changed.
func (h *gatewayHealth) observe(now time.Duration, responds bool) bool {
	if responds != h.responds {
		h.responds, h.since = responds, now
	}
	before := h.failed
	switch {
	case responds && (!h.everResponded || now-h.since >= gatewayRecoverTime):
		h.failed, h.everResponded = false, true
	case !responds && now-h.since >= gatewayFailTime:
		h.failed = true
	}
	return h.failed != before
}

// probeGateways updates the health of all gateways. A link without carrier keeps the gateways that it
// had, so that they must recover before they are used again.
func (n *Network) probeGateways(now time.Duration, wanted []Link) {
	for _, l := range wanted {
		p := n.ports[l.Name]
		if p == nil {
			continue
		}
		if p.carrier {
			p.trackGateways(now, l.Routes)
		}
		silent := false
		for g, h := range p.health {
			if h.observe(now, p.carrier && gatewayReachable(p.index, g, h.responds)) {
				n.dirty = true
			}
			silent = silent || !h.responds
		}
		if p.carrier && silent {
			n.nextPoll = min(n.nextPoll, now+min(pollRetryMin<<min(p.unreachablePasses, 10), pollRetryMax))
			p.unreachablePasses++
		} else {
			p.unreachablePasses = 0
		}
	}
}

func (p *port) trackGateways(now time.Duration, routes []Route) {
	gateways := slices.Clone(p.gateways)
	for _, r := range routes {
		gateways = append(gateways, r.Via)
	}
	before := p.health
	p.health = map[netip.Addr]*gatewayHealth{}
	for _, g := range without(gateways, []netip.Addr{{}}) {
		p.health[g] = cmp.Or(before[g], &gatewayHealth{since: now})
	}
}

func (p *port) failedGateways() (failed []netip.Addr) {
	for g, h := range p.health {
		if h.failed {
			failed = append(failed, g)
		}
	}
	slices.SortFunc(failed, netip.Addr.Compare)
	return failed
}

// gatewayReachable reports whether the kernel's neighbour table shows a gateway as reachable. It
// also triggers a new probe of the gateway, whose result the next call sees. The last argument is
// the result of the previous call, and is returned again while a probe is pending.
func gatewayReachable(index int, gateway netip.Addr, before bool) bool {
	// With NTF_USE the kernel sends a probe if it has no MAC address for the neighbour, and changes
	// nothing else (neigh_event_send).
	request := netlink.Neigh{LinkIndex: index, Family: netlink.FAMILY_V4, IP: gateway.AsSlice(), Flags: netlink.NTF_USE}
	if gateway.Is6() {
		request.Family = netlink.FAMILY_V6
	}
	now := false
	if neighbours, err := netlink.NeighList(index, request.Family); err == nil {
		for _, n := range neighbours {
			if a, _ := netip.AddrFromSlice(n.IP); a.Unmap() != gateway {
				continue
			}
			now = verdict(n.State, before)
			// The neighbour entry is stale. Request a probe now, because the kernel itself would
			// wait 5 s.
			if n.State&(netlink.NUD_STALE|netlink.NUD_DELAY) != 0 {
				// Keep NTF_ROUTER: a neighbour that loses this flag loses its routes too.
				request.Flags, request.State, request.HardwareAddr = n.Flags&netlink.NTF_ROUTER, netlink.NUD_PROBE, n.HardwareAddr
			}
		}
	}
	// A failure shows up in the neighbour's state at the next call.
	_ = netlink.NeighSet(&request)
	return now
}

func verdict(state int, before bool) bool {
	switch {
	case state&(netlink.NUD_REACHABLE|netlink.NUD_PERMANENT|netlink.NUD_NOARP) != 0:
		return true
	case state&(netlink.NUD_STALE|netlink.NUD_DELAY|netlink.NUD_PROBE) != 0:
		return before
	}
	return false
}
