package discovery

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	// servicesMax is the maximum number of services that one call of Browse reports.
	servicesMax = 256
	// furtherMax is the maximum number of follow-up SRV queries, which are sent when a response
	// names a service without its port.
	furtherMax = 64
	// betterAddressWait is how long Browse delays reporting a service that has only link-local IPv6
	// addresses. Avahi's response over IPv6 may contain only such an address, while its response
	// over IPv4, which can arrive later, has more useful addresses.
	betterAddressWait = 250 * time.Millisecond
)

// Browse searches the LAN for services of the given type, on every interface, over IPv4 and IPv6.
// Because packets get lost, it sends the query three times within three seconds, and then listens
// until ctx is done. The found callback is called as soon as a service responds, and again when
// later responses change the service's addresses. A service with only link-local IPv6 addresses is
// reported after a short delay. The results include this machine's own services.
//
// The results are unauthenticated. Instance and Text contain only printable characters. Browse
// returns an error if it cannot send queries on any interface.
func (n *Network) Browse(ctx context.Context, kind string, found func(Service)) error {
	links := n.links
	if links == nil {
		links = openLinks
	}
	all, err := links()
	if err != nil {
		return err
	}
	b := &browser{kind: kind, found: found, known: map[string]*foundService{}}
	timer := time.AfterFunc(betterAddressWait, b.giveAll)
	sendQuery(ctx, all, domain(kind), []uint16{dns.TypePTR}, b.take)
	timer.Stop()
	b.end()
	return nil
}

// browser holds the state of one call of Browse.
type browser struct {
	kind    string
	further int // number of follow-up queries sent

	mu    sync.Mutex    // protects the fields below; held while the found callback runs
	found func(Service) // nil once Browse has returned
	known map[string]*foundService
	all   bool // betterAddressWait has elapsed
}

// take handles one response.
func (b *browser) take(l *link, from netip.Addr, m *dns.Msg) (enough bool) {
	list := services(m, b.kind, l.zone, from)
	if len(list) == 0 { // systemd-resolved sends only the instance names
		names := instances(m, b.kind)
		for _, name := range names[:min(len(names), furtherMax-b.further)] {
			b.further++
			sender{links: []*link{l}, name: name, types: []uint16{dns.TypeSRV}}.send()
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range list {
		key := s.Instance + ":" + strconv.Itoa(s.Port)
		k := b.known[key]
		if k == nil {
			if len(b.known) >= servicesMax {
				continue
			}
			k = &foundService{Service: s}
			k.Addresses = nil
			b.known[key] = k
		}
		// The service's TXT record can arrive later than its addresses, because the first response
		// that was seen may have answered another host's query and omitted that record. The service
		// is then reported again.
		late := k.Text == nil && s.Text != nil
		if late {
			k.Text = s.Text
		}
		if k.learn(s.Addresses, from) || late {
			b.give(k)
		}
	}
	return false
}

// give reports a service to the caller of Browse. If the service has only link-local IPv6 addresses
// and betterAddressWait has not elapsed, give holds it back, because a better address may still
// arrive. mu must be held.
func (b *browser) give(k *foundService) {
	first := k.Addresses[0] // the preferred address
	k.kept = !b.all && first.Is6() && first.IsLinkLocalUnicast()
	if b.found == nil || k.kept {
		return
	}
	given := k.Service
	given.Addresses = slices.Clone(k.Addresses)
	b.found(given)
}

// giveAll reports the services that were held back because they had only link-local IPv6 addresses.
func (b *browser) giveAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.all = true
	for _, k := range b.known {
		if k.kept {
			b.give(k)
		}
	}
}

func (b *browser) end() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.found = nil
}

// foundService is a discovered service, merged from one or more responses.
type foundService struct {
	Service
	reached []netip.Addr // addresses from which a response arrived
	kept    bool         // held back and not yet reported
}

// learn merges the addresses listed in a response and records the response's source address. It
// reports whether the service's addresses or their order changed. Addresses are sorted by
// addressRank. Among addresses of equal rank, any address from which a response arrived comes
// first.
func (s *foundService) learn(named []netip.Addr, from netip.Addr) bool {
	before := slices.Clone(s.Addresses)
	for _, a := range named {
		if len(s.Addresses) < addressesMax && !slices.Contains(s.Addresses, a) {
			s.Addresses = append(s.Addresses, a)
		}
	}
	if slices.Contains(s.Addresses, from) && !slices.Contains(s.reached, from) {
		s.reached = append(s.reached, from)
	}
	order := func(a netip.Addr) int {
		if slices.Contains(s.reached, a) {
			return 2 * addressRank(a)
		}
		return 2*addressRank(a) + 1
	}
	slices.SortStableFunc(s.Addresses, func(a, b netip.Addr) int { return order(a) - order(b) })
	return !slices.Equal(before, s.Addresses)
}
