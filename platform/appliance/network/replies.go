package network

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"cairn/platform/appliance/network/lease"
)

// With two default routes, a response must leave through the gateway of the address that the client has
// used. Otherwise a failover would cut off the clients in other subnets. These rules arrange that:
//
//	1000: from all lookup main suppress_prefixlength 0    all but the default routes
//	1001: from SUBNET lookup 1001                         a table with the default route of that subnet
const (
	firstRule = 1000
	rulesMax  = 1000
)

// rule is a routing rule whose priority is also the number of its table.
type rule struct {
	number int
	from   netip.Prefix
}

// tableRoute is a default route in the table of a rule.
type tableRoute struct {
	table, index int
	via          netip.Addr
}

// replyRoutes returns the desired rules and the contents of their tables.
func replyRoutes(all exits, ports map[string]*port) (rules []rule, routes []tableRoute) {
	for _, anywhere := range []netip.Prefix{everywhere(netip.IPv4Unspecified()), everywhere(netip.IPv6Unspecified())} {
		defaults := slices.DeleteFunc(slices.Clone(all), func(e exit) bool {
			return e.To != anywhere || e.failed() || !e.Via.IsValid() || ports[e.link] == nil
		})
		if len(defaults) < 2 {
			continue
		}
		rules = append(rules, rule{firstRule, anywhere})
		for i, e := range defaults {
			routes = append(routes, tableRoute{firstRule + 1 + i, ports[e.link].index, e.Via})
			for _, own := range ports[e.link].all {
				r := rule{firstRule + 1 + i, own.Masked()}
				if anywhere.Overlaps(own) && own.Addr().IsGlobalUnicast() && !slices.Contains(rules, r) {
					rules = append(rules, r)
				}
			}
		}
	}
	return rules, routes
}

// routeReplies brings the rules and their tables up to date.
func (n *Network) routeReplies(wanted []Link) error {
	rules, routes := replyRoutes(exitsOf(wanted), n.ports)
	if len(rules) == 0 && n.withoutRules {
		return nil
	}
	oldRules, oldRoutes, err := observeRules()
	if err != nil {
		return fmt.Errorf("list routing rules: %w", err)
	}
	for _, r := range without(routes, oldRoutes) {
		err = errors.Join(err, netlink.RouteReplace(r.request()))
	}
	for _, r := range without(rules, oldRules) {
		err = errors.Join(err, netlink.RuleAdd(r.request()))
	}
	for _, r := range slices.Backward(without(oldRules, rules)) {
		err = errors.Join(err, netlink.RuleDel(r.request()))
	}
	for _, r := range without(oldRoutes, routes) {
		err = errors.Join(err, ignoreMissing(netlink.RouteDel(r.request()), unix.ESRCH))
	}
	n.withoutRules = len(rules) == 0 && err == nil
	if err != nil {
		return fmt.Errorf("change routing rules: %w", err)
	}
	return nil
}

func observeRules() (rules []rule, routes []tableRoute, _ error) {
	own := func(number int) bool { return number >= firstRule && number < firstRule+rulesMax }
	allRules, err := netlink.RuleList(netlink.FAMILY_ALL)
	if err != nil {
		return nil, nil, err
	}
	for _, r := range allRules {
		switch {
		case !own(r.Priority):
		case r.Src != nil:
			rules = append(rules, rule{r.Priority, prefixOf(r.Src)})
		case r.Family == netlink.FAMILY_V4:
			rules = append(rules, rule{r.Priority, everywhere(netip.IPv4Unspecified())})
		default:
			rules = append(rules, rule{r.Priority, everywhere(netip.IPv6Unspecified())})
		}
	}
	allRoutes, err := netlink.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{}, netlink.RT_FILTER_TABLE)
	for _, r := range allRoutes {
		if via, ok := netip.AddrFromSlice(r.Gw); ok && own(r.Table) {
			routes = append(routes, tableRoute{r.Table, r.LinkIndex, via.Unmap()})
		}
	}
	return rules, routes, err
}

func (r rule) request() *netlink.Rule {
	q := netlink.NewRule()
	q.Priority, q.Family = r.number, netlink.FAMILY_V6
	if r.from.Addr().Is4() {
		q.Family = netlink.FAMILY_V4
	}
	if r.number == firstRule {
		q.Table, q.SuppressPrefixlen = unix.RT_TABLE_MAIN, 0
	} else {
		q.Table, q.Src = r.number, netOf(r.from)
	}
	return q
}

func (r tableRoute) request() *netlink.Route {
	link := &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: r.index}}
	q := Route{lease.Route{To: everywhere(r.via), Via: r.via}, metricMin}.request(link)
	q.Table = r.table
	return q
}
