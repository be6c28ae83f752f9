package settings

import (
	"fmt"
	"net/netip"
)

const (
	// metricMax is below the metric of the routes that the kernel learns from IPv6 routers, 1024.
	metricMax = 999
	routesMax = 64
)

// Route is a static route.
type Route struct {
	To string `json:"To" toml:"to"` // a network in CIDR notation, or one address
	// Via defaults to the interface's gateway, which may come from DHCP.
	Via string `json:"Via" toml:"via"`
}

// Parse returns the destination, and the gateway if the route names one.
func (r Route) Parse() (to netip.Prefix, via netip.Addr, err error) {
	if single, wrong := netip.ParseAddr(r.To); wrong == nil {
		to = netip.PrefixFrom(single, single.BitLen())
	} else if to, wrong = netip.ParsePrefix(r.To); wrong != nil {
		return to, via, fmt.Errorf(`route to %q: name a network, such as to = "10.20.0.0/16"`, r.To)
	}
	via, wrong := netip.ParseAddr(r.Via)
	switch {
	case to.Bits() == 0:
		err = fmt.Errorf("route to %s: set the default route with gateways", to)
	case to != to.Masked():
		err = fmt.Errorf("route to %s: write the network's address, %s", to, to.Masked())
	case r.Via == "":
	case wrong != nil, via.Zone() != "", via.Is4In6(), !via.IsGlobalUnicast() && !via.IsLinkLocalUnicast():
		err = fmt.Errorf(`route to %s: via %q must be a router's address, such as "192.168.1.2"`, to, r.Via)
	case via.Is4() != to.Addr().Is4():
		err = fmt.Errorf("route to %s: via %s mixes IPv4 and IPv6", to, via)
	}
	return to, via, err
}

// HasDefaultRoute reports whether the interface's gateways may carry the default route.
func (a Addressing) HasDefaultRoute() bool { return a.DefaultRoute == nil || *a.DefaultRoute }

func (a Addressing) checkRoutes(fault func(format string, args ...any), networks []netip.Prefix) {
	if a.Metric != nil && (*a.Metric < 1 || *a.Metric > metricMax) {
		fault("metric %d must be from 1 to %d", *a.Metric, metricMax)
	}
	if len(a.Routes) > routesMax {
		fault("%d routes are listed, but at most %d are allowed", len(a.Routes), routesMax)
	}
	listed, hasGateway := map[netip.Prefix]bool{}, map[bool]bool{}
	for _, text := range a.Gateways {
		g, _ := netip.ParseAddr(text) // the caller reports an invalid gateway
		hasGateway[g.Is4()] = true
	}
	for _, r := range a.Routes {
		to, via, err := r.Parse()
		learns, learnsGateway := a.UsesDHCP(), a.UsesDHCP()
		if to.Addr().Is6() {
			learns, learnsGateway = a.TakesSLAAC(), a.TakesSLAAC() && a.HasDefaultRoute()
		}
		near := learns || via.IsLinkLocalUnicast()
		for _, p := range networks {
			near = near || (p.Contains(via) && p.Addr() != via)
		}
		switch {
		case err != nil:
			fault("%v", err)
		case listed[to]:
			fault("the route to %s is listed twice", to)
		case via.IsValid() && !near:
			fault("route to %s: via %s must be in the subnet of one of the addresses %q", to, via, a.Addresses)
		case !via.IsValid() && !learnsGateway && !hasGateway[to.Addr().Is4()]:
			fault("the route to %s needs via, because the interface has no gateway", to)
		}
		listed[to] = true
	}
}
