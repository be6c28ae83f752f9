package network

import (
	"fmt"
	"slices"
	"strings"

	"cairn/platform/appliance/network/lease"
)

// publish builds the State, and reports it if it has changed.
func (n *Network) publish(links []found, wanted []Link, detours []string) {
	s := State{HostName: n.name, TimeServers: n.config.Settings.TimeServers, NameServers: nameServersOf(wanted)}
	routing := 0
	for _, f := range links {
		p := n.ports[f.Name]
		if p == nil {
			continue
		}
		s.Links = append(s.Links, n.stateOf(p))
		routing += number(len(p.health) > 0)
		for _, g := range p.failedGateways() {
			if !p.carrier {
				s.Failures = append(s.Failures, p.Name+" has lost its link")
				break
			}
			s.Failures = append(s.Failures, fmt.Sprintf("the gateway %s on %s has failed", g, p.Name))
		}
		for _, given := range p.granted {
			if len(n.config.Settings.TimeServers) > 0 {
				break
			}
			for _, t := range given.TimeServers {
				s.TimeServers, s.FromDHCP = append(s.TimeServers, t.String()), true
			}
		}
	}
	s.Failures = append(s.Failures, detours...)
	if routing < 2 {
		s.Failures = nil
	}
	for _, text := range n.problems {
		s.Problems = append(s.Problems, strings.ReplaceAll(text, "\n", "; "))
	}
	slices.Sort(s.Problems)
	type whole State // a type without State's String method, so that %+v prints every field
	if text := fmt.Sprintf("%+v", whole(s)); text != n.published {
		n.published = text
		if n.config.Changed != nil {
			n.config.Changed(s)
		}
	}
}

func (n *Network) stateOf(p *port) LinkState {
	const routerMetric = 1024 // IP6_RT_PRIO_USER
	now := n.clock.Now()
	l := LinkState{
		Name: p.Name, MAC: p.mac.String(), Connected: p.carrier, Addresses: p.all, Gateways: p.gateways,
		UplinkOnly: p.UplinkOnly, Reset: now.Mono < p.stall.shownUntil,
		Waiting: p.client != nil && p.client.Silent(now) >= dhcpTimeout,
	}
	for _, g := range p.gateways {
		if h := p.health[g]; h != nil && h.responds {
			l.Reachable = append(l.Reachable, g)
		}
	}
	routes := Link{Routes: slices.Clone(p.Routes)}
	for _, router := range p.routers {
		routes.addOnce(Route{lease.Route{To: everywhere(router), Via: router}, routerMetric})
	}
	l.Routes = routes.Routes
	return l
}
