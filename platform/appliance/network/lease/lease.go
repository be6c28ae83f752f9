package lease

import (
	"net"
	"net/netip"
	"slices"
	"time"

	"cairn/platform/clock"
)

// Lease is the network configuration granted to this machine.
type Lease struct {
	Address     netip.Prefix `json:"Address"` // invalid if the server sent only information
	Routes      []Route      `json:"Routes"`
	NameServers []netip.Addr `json:"NameServers"`
	Search      []string     `json:"Search"` // DNS search domains
	TimeServers []netip.Addr `json:"TimeServers"`
	Server      netip.Addr   `json:"Server"` // the server that granted the lease
	Ends        time.Time    `json:"Ends"`   // wall-clock expiry, for use after a restart

	renew, rebind, expire time.Duration // monotonic times
}

// Route is an IP route.
type Route struct {
	To  netip.Prefix `json:"To"`  // 0.0.0.0/0 or ::/0 for the default route
	Via netip.Addr   `json:"Via"` // invalid for an on-link route
}

// At returns a copy of the lease for storage. It recomputes Ends, because the wall clock may have
// been set since the lease was granted.
func (l *Lease) At(now clock.Now) *Lease {
	stored := *l
	stored.Ends = now.Wall.Add(l.expire - now.Mono).Round(0)
	return &stored
}

// Same reports whether two leases are equal, ignoring their times.
func (l *Lease) Same(other *Lease) bool {
	if l == nil || other == nil {
		return l == other
	}
	return l.Address == other.Address && l.Server == other.Server && slices.Equal(l.Routes, other.Routes) &&
		slices.Equal(l.NameServers, other.NameServers) && slices.Equal(l.Search, other.Search) && slices.Equal(l.TimeServers, other.TimeServers)
}

// addressesOf converts ips, dropping duplicates and unusable addresses.
func addressesOf(ips []net.IP) (addresses []netip.Addr) {
	for _, ip := range ips {
		if a := addressOf(ip); a.IsValid() && !slices.Contains(addresses, a) {
			addresses = append(addresses, a)
		}
	}
	return addresses
}

// addressOf converts ip. It returns an invalid address for an unspecified, multicast or broadcast
// address.
func addressOf(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	a = a.Unmap()
	if a.IsUnspecified() || a.IsMulticast() || a == netip.AddrFrom4([4]byte{255, 255, 255, 255}) {
		return netip.Addr{}
	}
	return a
}
