package network

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/network/lease"
	"cairn/platform/clock"
)

// A newly granted DHCP address is probed with ARP before it is used (RFC 2131, 4.4.1). The probes
// take much less than the several seconds of RFC 5227, because they delay every boot, and a wired
// host answers within milliseconds.
const (
	checkProbes   = 2
	checkInterval = 150 * time.Millisecond
	// declinesMax is the number of consecutive addresses that are declined. The next one is used
	// despite a conflict, because a router with proxy ARP may answer for every address, and the
	// machine would then never become reachable.
	declinesMax = 3
)

// addressCheck is the probe of one address.
type addressCheck struct {
	address netip.Addr
	arp     *wire
	sent    int
	due     time.Duration
}

// checkAddress probes the port's leased address if it is new, and sets p.checked once it may be
// used. It returns the time of its next step, if there is one.
func (n *Network) checkAddress(p *port, now clock.Now) (at time.Duration, more bool) {
	l := p.client.Lease()
	if l == nil {
		p.endCheck()
		p.checked = netip.Addr{}
		return 0, false
	}
	address := l.Address.Addr()
	if address == p.checked {
		return 0, false
	}
	if p.check == nil || p.check.address != address {
		p.endCheck()
		claimed := slices.ContainsFunc(p.granted, func(g *lease.Lease) bool { return g.Address.Addr() == address })
		if claimed || !n.startCheck(p, address) {
			p.checked = address
			return 0, false
		}
	}
	switch c := p.check; {
	case now.Mono < c.due:
	case c.sent == checkProbes:
		p.endCheck()
		p.checked, p.declined = address, 0
		n.problem(p.Name+": conflict", nil)
		return 0, false
	default:
		c.sent, c.due = c.sent+1, now.Mono+checkInterval
		// A probe that cannot be sent must not keep the machine from using its address.
		_ = c.arp.request(&lease.ARP{Card: p.mac, Sender: netip.IPv4Unspecified(), Target: address})
	}
	return p.check.due, true
}

// startCheck listens for other users of an address, and reports whether that is possible.
func (n *Network) startCheck(p *port, address netip.Addr) bool {
	w, err := openWire(p.found, unix.ETH_P_ARP, nil)
	if n.problem(p.Name+": ARP", err); err != nil {
		return false
	}
	c := &addressCheck{address: address, arp: w}
	p.check = c
	n.listen(w.file, func(frame []byte) {
		if a, ok := parseARP(frame); ok && p.check == c && a.Sender == address && !n.isOwn(a.Card) {
			n.conflict(p, a)
		}
	})
	return true
}

// isOwn reports whether a MAC address belongs to one of this machine's interfaces.
func (n *Network) isOwn(mac []byte) bool {
	for _, p := range n.ports {
		if bytes.Equal(p.mac, mac) {
			return true
		}
	}
	return false
}

// conflict handles an ARP packet from another machine that has the address being probed.
func (n *Network) conflict(p *port, a lease.ARP) {
	p.endCheck()
	n.dirty = true
	outcome := "declined it"
	if p.declined++; p.declined > declinesMax {
		p.checked, outcome = a.Sender, "using it anyway, because the DHCP server offers no free address"
	} else if m := p.client.Decline(n.clock.Now()); m != nil {
		n.problem(p.Name+": DHCP", n.send(p, m))
	}
	n.problem(p.Name+": conflict", fmt.Errorf("%s: the DHCP address %s is already in use by %s; %s", p.Name, a.Sender, a.Card, outcome))
}

func (p *port) endCheck() {
	if p.check != nil {
		_ = p.check.arp.file.Close() // nothing is buffered
		p.check = nil
	}
}
