package network

import (
	"cmp"
	"net/netip"
	"slices"

	"cairn/platform/appliance/network/lease"
	"cairn/platform/appliance/settings"
)

// A route that has failed gets a higher metric instead of being removed. It can then still be probed,
// and it carries traffic if nothing better exists.
const (
	detourMetric = 1
	// metricMin is the default metric of the first link. Later links get higher metrics.
	metricMin = 100
	// uplinkMetricMin is the same for uplink-only links, which are often metered.
	uplinkMetricMin = 500

	pathPenalty    = 10000
	gatewayPenalty = 20000
)

// assignMetrics returns a metric for each link. They are distinct, because the kernel identifies a route
// by its destination and metric.
func assignMetrics(links []settings.Addressing) []int {
	metrics, order := make([]int, len(links)), make([]int, len(links))
	for i, a := range links {
		metrics[i], order[i] = metricMin+i, i
		if a.Metric != nil {
			metrics[i] = *a.Metric
		} else if a.UplinkOnly {
			metrics[i] = uplinkMetricMin + i
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(metrics[a], metrics[b]) })
	last := detourMetric
	for _, i := range order {
		last = max(metrics[i], last+1)
		metrics[i] = last
	}
	return metrics
}

// route sets the link's routes: the static ones, and then those through its gateways or from DHCP. A link
// that has lost carrier gets no routes, so that traffic uses another link.
func (l *Link) route(a settings.Addressing, g linkFacts, learned []lease.Route, metric int) {
	l.rank = metric
	if !a.HasDefaultRoute() {
		l.rank += pathPenalty / 2
	}
	if !g.alive {
		l.rank += 2 * gatewayPenalty
		return
	}
	// The kernel gives the routes of all IPv6 routers one metric. A copy with the link's metric decides.
	learned, own := slices.Clone(learned), len(learned)
	for _, router := range without(g.routers, g.failed) {
		learned = append(learned, lease.Route{To: everywhere(router), Via: router})
	}
	add := func(r lease.Route) {
		if g.several && slices.Contains(g.failed, r.Via) {
			l.addOnce(Route{r, metric + gatewayPenalty})
		} else {
			l.addOnce(Route{r, metric})
		}
	}
	for _, r := range a.Routes {
		to, via, err := r.Parse()
		gateway := slices.IndexFunc(learned, func(r lease.Route) bool { return r.To == everywhere(to.Addr()) })
		if !via.IsValid() && gateway >= 0 {
			via = learned[gateway].Via
		}
		if err == nil && via.IsValid() {
			add(lease.Route{To: to, Via: via})
		}
	}
	if !g.several {
		learned = learned[:own]
	}
	for _, r := range learned {
		if r.To.Bits() > 0 || a.HasDefaultRoute() {
			add(r)
		}
	}
	if slices.ContainsFunc(l.Routes, func(r Route) bool { return r.To.Bits() == 0 && r.failed() }) {
		l.rank += gatewayPenalty
	}
}

// addOnce adds a route unless the link has one to the same destination.
func (l *Link) addOnce(r Route) {
	if !slices.ContainsFunc(l.Routes, func(other Route) bool { return other.To == r.To }) {
		l.Routes = append(l.Routes, r)
	}
}

func (r Route) failed() bool { return r.Metric >= gatewayPenalty }

// exit is a route with its link.
type exit struct {
	Route
	link string
}

// exits lists routes, ordered by metric.
type exits []exit

func exitsOf(links []Link) (all exits) {
	for _, l := range links {
		for _, r := range l.Routes {
			all = append(all, exit{r, l.Name})
		}
	}
	slices.SortStableFunc(all, func(a, b exit) int { return cmp.Compare(a.Metric, b.Metric) })
	return all
}

// to returns the most specific routes to an address, without those whose gateway has failed.
func (all exits) to(address netip.Addr) exits {
	bits := -1
	for _, e := range all {
		if e.To.Contains(address) {
			bits = max(bits, e.To.Bits())
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(e exit) bool {
		return e.To.Bits() != bits || !e.To.Contains(address) || e.failed()
	})
}

func (all exits) links() (names []string) {
	for _, e := range all {
		names = append(names, e.link)
	}
	return names
}

// redundant reports whether some destination has routes through two links.
func (all exits) redundant() bool {
	seen := map[netip.Prefix]bool{}
	for _, e := range all {
		seen[e.To] = true
	}
	return len(seen) < len(all)
}
