package joining

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/platform/discovery"
)

// FindClaim returns node.Deps.FindClaim. If another process on this machine is a cluster's member, the
// address belongs to that process, and there is no claim.
func FindClaim(site *discovery.Network) func(context.Context, func(member string)) {
	return func(ctx context.Context, claimed func(string)) {
		ctx, cancel := context.WithTimeout(ctx, browseTime)
		defer cancel()
		networks, shared := site.FixedNetworks(), false
		own := func(a netip.Addr) bool {
			return slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Addr() == a })
		}
		listed := func(text string) bool {
			a, err := netip.ParseAddr(text)
			return err == nil && own(a)
		}
		_ = site.Browse(ctx, api.ServiceNode, func(m discovery.Service) { // without multicast, there is no hint
			addresses := reachable(m.Addresses)
			switch {
			case len(addresses) == 0 || m.Text[api.TextNode] == "":
			case own(addresses[0]):
				shared = true
				claimed("")
			case !shared && slices.ContainsFunc(strings.Split(m.Text[api.TextMembers], ","), listed):
				claimed(netip.AddrPortFrom(addresses[0], uint16(m.Port)).String())
			}
		})
	}
}
