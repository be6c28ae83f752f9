package discovery

import (
	"net"
	"net/netip"
	"slices"
)

// groups returns the mDNS multicast groups that an interface with the given addresses can join, one
// per address family.
func groups(near []netip.Prefix) (list []net.IP) {
	if slices.ContainsFunc(near, func(p netip.Prefix) bool { return p.Addr().Is4() }) {
		list = append(list, group4)
	}
	if slices.ContainsFunc(near, func(p netip.Prefix) bool { return p.Addr().Is6() && p.Addr().IsLinkLocalUnicast() }) {
		list = append(list, group6)
	}
	return list
}

// onLink reports whether an address is on the local link: it is link-local, or lies in one of the
// given subnets of the interface (RFC 6762, section 11).
func onLink(near []netip.Prefix, a netip.Addr) bool {
	a = a.Unmap().WithZone("")
	return a.IsLinkLocalUnicast() || slices.ContainsFunc(near, func(p netip.Prefix) bool { return p.Contains(a) })
}
