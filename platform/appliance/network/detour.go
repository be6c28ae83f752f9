package network

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"cairn/platform/appliance/network/lease"
)

// A gateway can respond while the path behind it is dead. The machine needs no test server to find out:
//
//  1. A connection that gets no response makes its destination a suspect (sockets.go).
//  2. The destination is probed through each link in turn (paths.go). If only a later link reaches it, it
//     gets a host route there: a detour. A server that is down changes nothing.
//  3. A link that has lost two public destinations loses the default route too. It keeps the private
//     networks, so that the site's other subnets stay reachable.
//  4. The better links are probed until one has reached the destination several times in a row.
const (
	targetsMax    = 32
	probeInterval = 15 * time.Second
	// echoTime is how long after a probe an ICMP error is taken to be a response to that probe.
	echoTime = time.Second
	// A detour ends after passesMin successful probes. Each relapse doubles that, up to passesMax.
	passesMin, passesMax = 3, 48
	// forgetAfter is how long an unused destination, or a relapse, is remembered.
	forgetAfter = time.Hour
	demoteAfter = 2 // public destinations
)

var privateNetworks = []netip.Prefix{
	netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("172.16.0.0/12"),
	netip.MustParsePrefix("192.168.0.0/16"), netip.MustParsePrefix("fc00::/7"),
}

// endpoint is a server's port.
type endpoint struct {
	netip.AddrPort
	udp bool
}

// probe asks for the first of the links through which an endpoint responds.
type probe struct {
	endpoint
	links    []string
	recovery bool // the links are better than the current one; otherwise the first is the current one
}

// target is a destination that has been a suspect.
type target struct {
	endpoint
	via                string   // the link of its detour, or ""
	blames             []string // the links that it avoids, and that have reached no public address since
	suspected, probing bool
	passes, needed     int

	used, quietUntil, nextProbe, nextRecovery time.Duration
}

// detours decides which destinations avoid their preferred link. It does no I/O.
type detours struct {
	exits   exits // without detours
	targets []*target
}

func (d *detours) find(address netip.Addr) *target {
	if i := slices.IndexFunc(d.targets, func(t *target) bool { return t.Addr() == address }); i >= 0 {
		return d.targets[i]
	}
	return nil
}

// use keeps the detour of a destination to which a connection is open.
func (d *detours) use(now time.Duration, address netip.Addr) {
	if t := d.find(address); t != nil && t.via != "" {
		t.used = now
	}
}

// suspect schedules a probe of an endpoint, if there is more than one way to it.
func (d *detours) suspect(now time.Duration, e endpoint) {
	t := d.find(e.Addr())
	if t == nil {
		if len(d.exits.to(e.Addr())) < 2 || !d.makeSpace(now) {
			return
		}
		t = &target{}
		d.targets = append(d.targets, t)
	}
	if t.probing || now < t.quietUntil {
		return
	}
	if t.via == "" {
		t.endpoint = e
	}
	t.suspected, t.used = true, now
}

// makeSpace evicts a target that is not being probed, if necessary. That also limits the rate of probes,
// whose cause may be a forged ICMP message.
func (d *detours) makeSpace(now time.Duration) bool {
	if len(d.targets) < targetsMax {
		return true
	}
	i := slices.IndexFunc(d.targets, func(t *target) bool {
		return t.via == "" && !t.probing && !t.suspected && now >= t.nextProbe
	})
	if i >= 0 {
		d.targets = slices.Delete(d.targets, i, i+1)
	}
	return i >= 0
}

// due returns the probes to start. The caller must pass the result of each to finish.
func (d *detours) due(now time.Duration) (probes []probe) {
	d.targets = slices.DeleteFunc(d.targets, func(t *target) bool { return !t.probing && now-t.used > forgetAfter })
	for _, t := range d.targets {
		links := d.exits.to(t.Addr()).links()
		current := max(slices.Index(links, t.via), 0)
		switch {
		case t.probing || len(links) < 2:
			continue
		case current > 0 && now >= t.nextRecovery:
			probes = append(probes, probe{t.endpoint, links[:current], true})
		case t.suspected && now >= t.nextProbe:
			t.suspected = false
			order := slices.Concat(links[current:current+1], links[:current], links[current+1:])
			probes = append(probes, probe{t.endpoint, order, false})
		default:
			continue
		}
		t.probing = true
	}
	return probes
}

// finish records the link through which a probe has reached its endpoint, or "".
func (d *detours) finish(now time.Duration, p probe, reached string) {
	t := d.find(p.Addr())
	t.probing, t.quietUntil = false, now+echoTime
	if p.recovery {
		t.nextRecovery = now + probeInterval
		t.passes++
		if reached == "" {
			t.passes = 0
		}
		if t.passes < t.needed {
			return
		}
	} else {
		t.nextProbe = now + probeInterval
	}
	links := d.exits.to(t.Addr()).links()
	at := slices.Index(links, reached)
	if at < 0 {
		return
	}
	for _, other := range d.targets {
		if !t.Addr().IsPrivate() && other.Addr().Is4() == t.Addr().Is4() {
			other.blames = without(other.blames, []string{reached})
		}
	}
	switch {
	case at == 0:
		t.via, t.blames = "", nil
	case reached != t.via:
		t.via, t.blames, t.passes, t.nextRecovery = reached, links[:at], 0, now+probeInterval
		t.needed = min(max(2*t.needed, passesMin), passesMax)
	}
}

// steer adds the detours to the desired links, and describes them.
func (d *detours) steer(links []Link) (failures []string) {
	d.exits = exitsOf(links)
	link := func(name string) *Link {
		return &links[slices.IndexFunc(links, func(l Link) bool { return l.Name == name })]
	}
	lost := map[exit]int{}
	for _, t := range d.targets {
		ways := d.exits.to(t.Addr())
		at := slices.Index(ways.links(), t.via)
		if at <= 0 {
			t.via, t.blames = "", nil
			continue
		}
		host := lease.Route{To: netip.PrefixFrom(t.Addr(), t.Addr().BitLen()), Via: ways[at].Via}
		link(t.via).Routes = append(link(t.via).Routes, Route{host, detourMetric})
		failures = append(failures, fmt.Sprintf("%s does not respond through %s, so it is routed through %s",
			t.AddrPort, ways[0].link, t.via))
		for _, e := range ways[:at] {
			if e.To.Bits() == 0 && !t.Addr().IsPrivate() && slices.Contains(t.blames, e.link) {
				lost[e]++
			}
		}
	}
	for _, e := range d.exits {
		if lost[e] >= demoteAfter {
			best := d.exits[slices.IndexFunc(d.exits, func(other exit) bool { return other.To == e.To })]
			link(e.link).demote(e.Route, e == best)
			failures = append(failures, fmt.Sprintf("the internet is unreachable through %s on %s", e.Via, e.link))
		}
	}
	slices.Sort(failures)
	return failures
}

// demote raises the metric of a default route. The preferred one keeps the private networks.
func (l *Link) demote(r Route, preferred bool) {
	i := slices.Index(l.Routes, r)
	l.Routes[i].Metric += pathPenalty
	l.rank += pathPenalty
	for _, private := range privateNetworks {
		if preferred && r.To.Overlaps(private) {
			l.addOnce(Route{lease.Route{To: private, Via: r.Via}, l.Routes[i].Metric})
		}
	}
}
