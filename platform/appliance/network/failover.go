package network

import (
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/network/lease"
)

// A machine with two interfaces in one network stays reachable when either cable is pulled:
//
//  1. The kernel ignores the routes of a link without carrier, so responses leave through the other
//     interface.
//  2. Linux answers ARP requests for all its addresses on every interface, so a peer may have
//     cached the dead interface's MAC address for any of them. The surviving interface therefore
//     announces all addresses (RFC 5227, section 2.3).
//
// arp_ignore=1 would tie each address to its interface instead. The dead interface's address, which
// the node may be advertising to clients, would then be unreachable.
const (
	announceCount    = 3
	announceInterval = 2 * time.Second
)

// ignoreDeadRoutes has the kernel skip the routes of links without carrier.
func ignoreDeadRoutes() error {
	var errs []error
	for _, dir := range []string{"ipv4/conf/all", "ipv4/conf/default", "ipv6/conf/all", "ipv6/conf/default"} {
		err := os.WriteFile(filepath.Join("/proc/sys/net", dir, "ignore_routes_with_linkdown"), []byte("1"), 0o644)
		if !errors.Is(err, fs.ErrNotExist) { // a kernel without IPv6
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// placement says through which link peers should reach an IPv4 address.
type placement struct {
	address netip.Addr
	link    string
}

// chooseLinks decides through which link peers should reach each IPv4 address. Normally that is the
// link that has the address. If that link has no carrier, place picks the first link in the same
// network that has carrier. A link-local address never moves, because it is only unique on the link
// where it was claimed.
func chooseLinks(links []found) (all []placement) {
	for _, owner := range links {
		for _, p := range owner.Addresses {
			switch {
			case !p.Addr().Is4():
			case owner.carrier:
				all = append(all, placement{p.Addr(), owner.Name})
			case !p.Addr().IsLinkLocalUnicast():
				sameNetwork := func(other netip.Prefix) bool { return other.Masked() == p.Masked() }
				if i := slices.IndexFunc(links, func(f found) bool { return f.carrier && slices.ContainsFunc(f.Addresses, sameNetwork) }); i >= 0 {
					all = append(all, placement{p.Addr(), links[i].Name})
				}
			}
		}
	}
	return all
}

// announcer decides when to send gratuitous ARP requests, which tell other machines through which
// network interface to reach each address. It does no I/O.
type announcer struct {
	placements []placement
	links      int // number of links at the last observation
	left       int // announcements still to send
	next       time.Duration
}

// observe schedules gratuitous ARP requests if the assignment of addresses to network links has
// changed. A machine with one link needs no such requests, because no address can have moved,
// unless the machine has just lost a second link.
func (a *announcer) observe(now time.Duration, links []found) {
	placements := chooseLinks(links)
	if !slices.Equal(placements, a.placements) && max(len(links), a.links) > 1 {
		a.left, a.next = announceCount, now
	}
	a.placements, a.links = placements, len(links)
}

// due returns the time at which to call tick. The second result is false if there is nothing to
// announce.
func (a *announcer) due() (at time.Duration, more bool) { return a.next, a.left > 0 }

// tick returns the addresses that are due to be announced, each with the link to announce it on.
func (a *announcer) tick(now time.Duration) []placement {
	if a.left == 0 || now < a.next {
		return nil
	}
	a.left, a.next = a.left-1, now+announceInterval
	return a.placements
}

// announce sends the gratuitous ARP requests that are due.
func (n *Network) announce(now time.Duration) {
	for _, at := range n.announcer.tick(now) {
		p := n.ports[at.link]
		if p == nil {
			continue
		}
		// A failure is not reported: it means that the link's state has changed, and such a change
		// schedules new announcements anyway.
		if w, err := openWire(p.found, unix.ETH_P_ARP, nil); err == nil {
			_ = w.request(&lease.ARP{Card: p.mac, Sender: at.address, Target: at.address})
			_ = w.file.Close()
		}
	}
}
