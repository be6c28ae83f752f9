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
	TimeServers []string     // from the settings, or else from DHCP
	FromDHCP    bool         // TimeServers came from DHCP
	Problems    []string     // errors from configuring the network
	NameServers []netip.Addr // in the order in which they are asked
	Failures    []string     // failed links, gateways and paths, if there are gateways on several links
}

// LinkState is the state of a network interface or a VLAN.
type LinkState struct {
	Name      string
	MAC       string
	Connected bool // the link has carrier
	Addresses []netip.Prefix
	Gateways  []netip.Addr
	Reachable []netip.Addr // the gateways that are reachable
	Waiting   bool         // no DHCP server has responded yet

	Routes     []Route
	UplinkOnly bool
	Reset      bool // in the last day, because nothing responded
}

// Reaches reports whether any link has carrier, a routable address, and a reachable gateway. These
// are the things that an update could break.
func (s State) Reaches() (link, address, gateway bool) {
	for _, l := range s.Links {
		link = link || l.Connected
		address = address || l.Connected && slices.ContainsFunc(l.Addresses, func(p netip.Prefix) bool { return !p.Addr().IsLinkLocalUnicast() })
		gateway = gateway || l.Connected && len(l.Reachable) > 0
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
			if l.Connected && !slices.Contains(l.Reachable, g) {
				fmt.Fprintf(&b, "; gateway %s is unreachable", g)
			}
		}
		if l.UplinkOnly {
			b.WriteString("; uplink only")
		}
		if l.Reset {
			b.WriteString("; was reset, because nothing responded")
		}
		b.WriteByte('\n')
	}
	if len(s.Links) == 0 {
		b.WriteString("no wired network interface\n")
	}
	for _, p := range slices.Concat(s.Failures, s.Problems) {
		b.WriteString(p + "\n")
	}
	return b.String()
}

// Routing returns a line for each route, the preferred ones first, and for each name server.
func (s State) Routing() string {
	var b strings.Builder
	var links []Link
	for _, l := range s.Links {
		links = append(links, Link{Name: l.Name, Routes: l.Routes})
	}
	for _, e := range exitsOf(links) {
		fmt.Fprintf(&b, "route %s on %s\n", e.Route, e.link)
	}
	for _, server := range s.NameServers {
		fmt.Fprintf(&b, "name server %s\n", server)
	}
	return b.String()
}
