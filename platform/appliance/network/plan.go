package network

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"cairn/platform/appliance/network/lease"
	"cairn/platform/appliance/settings"
)

// Link is the current or desired state of a network interface or a VLAN.
type Link struct {
	Name      string
	MAC       string // "" leaves the address unchanged
	Parent    string // a VLAN's parent interface
	VLAN      int
	MTU       int
	Up        bool
	SLAAC     bool
	Addresses []netip.Prefix // excludes addresses that the kernel creates itself
	Routes    []Route

	NameServers []netip.Addr // for resolv.conf, not for the kernel
	Search      []string

	UplinkOnly bool // a packet filter closes all ports (filter.go)
	noRouters  bool // IPv6 router advertisements create no default route
	rank       int  // orders the name servers, as a metric does
}

// Route is a route with its metric. Of two routes to the same network, the kernel uses the one with
// the lower metric.
type Route struct {
	lease.Route
	Metric int
}

// linkFacts is what is known about a link apart from its settings.
type linkFacts struct {
	leases []*lease.Lease
	mac    string // desired MAC address; "" keeps the current one
	mtu    int    // the interface's original MTU
	alive  bool   // the link has carrier, or lost it only a moment ago

	several bool         // the machine has other links
	routers []netip.Addr // from IPv6 router advertisements
	failed  []netip.Addr // gateways that do not respond
}

// want computes the desired state of all links. The cards parameter lists the observed network
// interfaces; earlier interfaces get lower route metrics.
func want(s settings.Network, cards []found, grants map[string]linkFacts) (links []Link) {
	var addressing []settings.Addressing
	add := func(l Link, a settings.Addressing) {
		g := grants[l.Name]
		l.Up, l.SLAAC, l.MAC, l.MTU = true, a.TakesSLAAC(), g.mac, cmp.Or(l.MTU, g.mtu)
		l.UplinkOnly, l.noRouters = a.UplinkOnly, !a.HasDefaultRoute()
		links, addressing = append(links, l), append(addressing, a)
	}
	for _, f := range cards {
		c := s.Of(f.Name, f.mac)
		add(Link{Name: f.Name, MTU: c.MTU}, c.Addressing)
		for _, v := range c.VLANs {
			add(Link{Name: vlanName(f.Name, v.ID), Parent: f.Name, VLAN: v.ID, MTU: c.MTU}, v.Addressing)
		}
	}
	for i, metric := range assignMetrics(addressing) {
		links[i].address(addressing[i], grants[links[i].Name], metric)
	}
	return links
}

// vlanName returns the name of a VLAN's link. A long interface name is truncated to make space for
// the VLAN ID.
func vlanName(card string, id int) string {
	end := fmt.Sprintf(".%d", id)
	return card[:min(len(card), settings.CardNameMax-len(end))] + end
}

// address fills in the link's addresses, routes and name servers from the settings and the leases.
func (l *Link) address(a settings.Addressing, g linkFacts, metric int) {
	for _, text := range a.Addresses {
		if p, err := netip.ParsePrefix(text); err == nil {
			l.Addresses = append(l.Addresses, p)
		}
	}
	var routes []lease.Route
	for _, text := range a.Gateways {
		if via, err := netip.ParseAddr(text); err == nil {
			routes = append(routes, lease.Route{To: everywhere(via), Via: via})
		}
	}
	for _, given := range g.leases {
		if given.Address.IsValid() && !slices.Contains(l.Addresses, given.Address) {
			l.Addresses = append(l.Addresses, given.Address)
		}
		if len(routes) == 0 {
			routes = given.Routes
		}
		l.NameServers = slices.Concat(l.NameServers, given.NameServers)
		l.Search = slices.Concat(l.Search, given.Search)
	}
	if len(a.NameServers) > 0 {
		l.NameServers = nil
		for _, text := range a.NameServers {
			if s, err := netip.ParseAddr(text); err == nil {
				l.NameServers = append(l.NameServers, s)
			}
		}
	}
	if len(a.Search) > 0 {
		l.Search = a.Search
	}
	l.route(a, g, routes, metric)
}

// everywhere returns the destination of the default route (0.0.0.0/0 or ::/0) for the family of the
// given address.
func everywhere(a netip.Addr) netip.Prefix {
	if a.Is4() {
		return netip.PrefixFrom(netip.IPv4Unspecified(), 0)
	}
	return netip.PrefixFrom(netip.IPv6Unspecified(), 0)
}

// verb is the kind of operation that a Step performs.
type verb int

const (
	create verb = iota
	setMAC
	setMTU
	setSLAAC
	setRouters
	setFilter
	setUp
	addAddress
	addRoute
	deleteRoute
	deleteAddress
	remove
)

// Step is one change to the kernel's network configuration.
type Step struct {
	do      verb
	link    Link // the desired link, or the link to remove
	address netip.Prefix
	route   Route
}

// String returns the equivalent ip command.
func (s Step) String() string {
	name := s.link.Name
	switch s.do {
	case create:
		return fmt.Sprintf("ip link add link %s name %s type vlan id %d", s.link.Parent, name, s.link.VLAN)
	case setMAC:
		return fmt.Sprintf("ip link set %s address %s", name, s.link.MAC)
	case setMTU:
		return fmt.Sprintf("ip link set %s mtu %d", name, s.link.MTU)
	case setSLAAC:
		return fmt.Sprintf("sysctl net.ipv6.conf.%s.accept_ra=%d", strings.ReplaceAll(name, ".", "/"), number(s.link.SLAAC))
	case setRouters:
		return fmt.Sprintf("sysctl net.ipv6.conf.%s.accept_ra_defrtr=%d", strings.ReplaceAll(name, ".", "/"), number(!s.link.noRouters))
	case setFilter:
		return fmt.Sprintf("tc filter %s dev %s ingress", map[bool]string{true: "replace", false: "delete"}[s.link.UplinkOnly], name)
	case setUp:
		return fmt.Sprintf("ip link set %s up", name)
	case addAddress:
		return fmt.Sprintf("ip address replace %s dev %s", s.address, name)
	case deleteAddress:
		return fmt.Sprintf("ip address delete %s dev %s", s.address, name)
	case addRoute:
		return fmt.Sprintf("ip route replace %s dev %s", s.route, name)
	case deleteRoute:
		return fmt.Sprintf("ip route delete %s dev %s", s.route, name)
	}
	return fmt.Sprintf("ip link delete %s", name)
}

func (r Route) String() string {
	via := ""
	if r.Via.IsValid() {
		via = fmt.Sprintf(" via %s", r.Via)
	}
	return fmt.Sprintf("%s%s metric %d", r.To, via, r.Metric)
}

func number(b bool) int {
	if b {
		return 1
	}
	return 0
}

// plan returns the steps that turn the current state into the desired state. Additions come before
// deletions, so that the machine is never without an address in between.
func plan(have, want []Link) (steps []Step) {
	for _, w := range want {
		i := slices.IndexFunc(have, func(h Link) bool { return h.Name == w.Name })
		h := Link{Name: w.Name, SLAAC: true}
		if i >= 0 {
			h = have[i]
		} else {
			steps = append(steps, Step{do: create, link: w})
		}
		// Set the MAC address before the link is up, because many drivers refuse afterwards.
		if w.MAC != "" && w.MAC != h.MAC {
			steps = append(steps, Step{do: setMAC, link: w})
		}
		if w.MTU != 0 && w.MTU != h.MTU {
			steps = append(steps, Step{do: setMTU, link: w})
		}
		if w.SLAAC != h.SLAAC { // set before the link comes up and receives router advertisements
			steps = append(steps, Step{do: setSLAAC, link: w})
		}
		if w.noRouters != h.noRouters {
			steps = append(steps, Step{do: setRouters, link: w})
		}
		if w.UplinkOnly != h.UplinkOnly {
			steps = append(steps, Step{do: setFilter, link: w})
		}
		if w.Up != h.Up {
			steps = append(steps, Step{do: setUp, link: w})
		}
		for _, a := range without(w.Addresses, h.Addresses) {
			steps = append(steps, Step{do: addAddress, link: w, address: a})
		}
		for _, r := range without(w.Routes, h.Routes) {
			steps = append(steps, Step{do: addRoute, link: w, route: r})
		}
		for _, r := range without(h.Routes, w.Routes) {
			steps = append(steps, Step{do: deleteRoute, link: w, route: r})
		}
		for _, a := range without(h.Addresses, w.Addresses) {
			steps = append(steps, Step{do: deleteAddress, link: w, address: a})
		}
	}
	for _, h := range have {
		if h.Parent != "" && !slices.ContainsFunc(want, func(w Link) bool { return h.Name == w.Name }) {
			steps = append(steps, Step{do: remove, link: h})
		}
	}
	return steps
}

func without[T comparable](all, gone []T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(t T) bool { return slices.Contains(gone, t) })
}

// nameServersOf returns the name servers to use, those of the preferred link first. The next link keeps
// a place, because the path behind the first may die.
func nameServersOf(links []Link) (servers []netip.Addr) {
	byRank := func(a, b Link) int { return cmp.Compare(a.rank, b.rank) }
	var spare []netip.Addr
	for _, l := range slices.SortedStableFunc(slices.Values(links), byRank) {
		for i, s := range l.NameServers {
			switch {
			case slices.Contains(servers, s) || slices.Contains(spare, s):
			case i < settings.NameServersMax-1:
				servers = append(servers, s)
			default:
				spare = append(spare, s)
			}
		}
	}
	servers = append(servers, spare...)
	return servers[:min(len(servers), settings.NameServersMax)]
}

// resolver returns the content of resolv.conf. The timeouts are short, because a site's only name server
// may be down.
func resolver(links []Link) string {
	var servers, search []string
	for _, s := range nameServersOf(links) {
		servers = append(servers, "nameserver "+s.String())
	}
	for _, l := range links {
		for _, d := range l.Search {
			if d = strings.TrimSuffix(d, "."); len(search) < settings.SearchMax && settings.IsDomain(d) && !slices.Contains(search, d) {
				search = append(search, d)
			}
		}
	}
	lines := append(servers, "options timeout:2 attempts:2")
	if len(search) > 0 {
		lines = append(lines, "search "+strings.Join(search, " "))
	}
	return strings.Join(lines, "\n") + "\n"
}
