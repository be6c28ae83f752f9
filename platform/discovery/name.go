package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

const (
	// addressesMax is how many addresses of one name are kept.
	addressesMax = 16
	// gatherTime is how long to wait after the first response for responses from other address
	// families and interfaces.
	gatherTime = 30 * time.Millisecond
)

// isLocal reports whether host is a .local name, which is resolved by mDNS (RFC 6762, section 3).
func isLocal(host string) bool {
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	return strings.HasSuffix(host, ".local") && host != ".local"
}

// multicast resolves a host name by mDNS.
func multicast(ctx context.Context, links func() ([]*link, error), host string) ([]netip.Addr, error) {
	name := dns.Fqdn(host)
	if _, ok := dns.IsDomainName(name); !ok {
		return nil, fmt.Errorf("%q is not a valid host name", host)
	}
	all, err := links()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var found []netip.Addr
	sendQuery(ctx, all, name, []uint16{dns.TypeA, dns.TypeAAAA}, func(by *link, _ netip.Addr, m *dns.Msg) bool {
		for _, a := range addresses(m, name, by.zone) {
			if len(found) == 0 {
				time.AfterFunc(gatherTime, cancel)
			}
			if !slices.Contains(found, a) && len(found) < addressesMax {
				found = append(found, a)
			}
		}
		return len(found) >= addressesMax
	})
	if len(found) == 0 {
		return nil, errors.New("no host responded to the mDNS query")
	}
	slices.SortStableFunc(found, func(a, b netip.Addr) int { return cmp.Compare(addressRank(a), addressRank(b)) })
	return found, nil
}

// addresses returns the addresses that a response lists for name. Link-local IPv6 addresses get the
// given zone. Loopback, unspecified and multicast addresses are dropped, so that a response cannot
// redirect a client to its own machine.
func addresses(m *dns.Msg, name, zone string) []netip.Addr {
	var list []netip.Addr
	for _, rr := range slices.Concat(m.Answer, m.Extra) {
		h := rr.Header()
		if !strings.EqualFold(h.Name, name) || h.Class&^topBit != dns.ClassINET || h.Ttl == 0 {
			continue
		}
		var ip []byte
		switch rr := rr.(type) {
		case *dns.A:
			ip = rr.A
		case *dns.AAAA:
			ip = rr.AAAA
		}
		a, ok := netip.AddrFromSlice(ip)
		a = a.Unmap()
		if !ok || a.IsLoopback() || a.IsUnspecified() || a.IsMulticast() {
			continue
		}
		if a.Is6() && a.IsLinkLocalUnicast() {
			a = a.WithZone(zone)
		}
		list = append(list, a)
	}
	return list
}

// addressRank is the sort key of an address. Addresses that more machines can reach get a lower
// rank and sort first.
func addressRank(a netip.Addr) int {
	switch {
	case a.Is4() && !a.IsLinkLocalUnicast():
		return 0
	case !a.IsLinkLocalUnicast():
		return 1
	case a.Is4():
		return 2
	}
	return 3
}
