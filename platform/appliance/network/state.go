package network

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// State describes the network for operators, and for the health check of an update.
type State struct {
	HostName    string
	Links       []LinkState
	TimeServers []string // from the settings, or else from DHCP
	FromDHCP    bool     // TimeServers came from DHCP
	Problems    []string // errors from configuring the network
}

// LinkState is the state of a network interface or a VLAN.
type LinkState struct {
	Name      string
	MAC       string
	Connected bool // the link has carrier
	Addresses []netip.Prefix
	Gateways  []netip.Addr
	Answering []netip.Addr // the gateways that are reachable
	Waiting   bool         // no DHCP server has responded yet
}

// Reaches reports whether any link has carrier, a routable address, and a reachable gateway. These
// are the things that an update could break.
func (s State) Reaches() (link, address, gateway bool) {
	for _, l := range s.Links {
		link = link || l.Connected
		address = address || l.Connected && slices.ContainsFunc(l.Addresses, func(p netip.Prefix) bool { return !p.Addr().IsLinkLocalUnicast() })
		gateway = gateway || l.Connected && len(l.Answering) > 0
	}
	return link, address, gateway
}

// String returns one line for each link, for display on the machine's screen.
func (s State) String() string {
	var b strings.Builder
	for _, l := range s.Links {
		fmt.Fprintf(&b, "%s (%s): ", l.Name, l.MAC)
		switch {
		case !l.Connected:
			b.WriteString("no cable")
		case len(l.Addresses) == 0:
			b.WriteString("no address yet")
		default:
			for i, a := range l.Addresses {
				if i > 0 {
					b.WriteString(", ")
				}
				b.WriteString(a.String())
			}
		}
		if l.Connected && l.Waiting {
			b.WriteString("; no DHCP server responds")
		}
		for _, g := range l.Gateways {
			if l.Connected && !slices.Contains(l.Answering, g) {
				fmt.Fprintf(&b, "; gateway %s is unreachable", g)
			}
		}
		b.WriteByte('\n')
	}
	if len(s.Links) == 0 {
		b.WriteString("no wired network interface\n")
	}
	for _, p := range s.Problems {
		b.WriteString(p + "\n")
	}
	return b.String()
}
