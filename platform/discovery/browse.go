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
	// servicesMax is how many services one Browse gives.
	servicesMax = 256
	// furtherMax is how many questions may follow from answers that name a service without its
	// port.
	furtherMax = 64
	// betterTime is how long an address that others can use is waited for. Avahi gives by IPv6 what
	// it has there, which may be a link-local address alone, and the others by IPv4.
	betterTime = 250 * time.Millisecond
)

// Browse asks the LAN who offers a service, on every interface, in IPv4 and IPv6. It asks three
// times within three seconds, as packets get lost, and then listens until ctx ends. Each service is
// given as soon as it answers, and again when other answers change its addresses. One with nothing
// but link-local IPv6 addresses is given a moment later. This machine answers too.
//
// Everything that is found is a stranger's word. Instance and Text hold printable characters only.
// The error says why there is nowhere to ask.
func (n *Network) Browse(ctx context.Context, kind string, found func(Service)) error {
	links := n.links
	if links == nil {
		links = openLinks
	}
	all, err := links()
	if err != nil {
		return err
	}
	b := &browser{kind: kind, found: found, known: map[string]*sighting{}}
	timer := time.AfterFunc(betterTime, b.giveAll)
	ask(ctx, all, domain(kind), []uint16{dns.TypePTR}, b.take)
	timer.Stop()
	b.end()
	return nil
}

// browser is one Browse.
type browser struct {
	kind    string
	further int // questions that followed from answers

	mu    sync.Mutex    // protects what follows; held while found is called
	found func(Service) // nil after the end
	known map[string]*sighting
	all   bool // betterTime is over
}

// take is given each answer.
func (b *browser) take(l *link, from netip.Addr, m *dns.Msg) (enough bool) {
	list := services(m, b.kind, l.zone, from)
	if len(list) == 0 { // systemd-resolved names instances alone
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
			k = &sighting{Service: s}
			k.Addresses = nil
			b.known[key] = k
		}
		// The first response may have been to another host's query, without the TXT record.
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

// give gives a service, unless a better address may still come. mu is held.
func (b *browser) give(k *sighting) {
	first := k.Addresses[0] // the best one
	k.kept = !b.all && first.Is6() && first.IsLinkLocalUnicast()
	if b.found == nil || k.kept {
		return
	}
	given := k.Service
	given.Addresses = slices.Clone(k.Addresses)
	b.found(given)
}

// giveAll gives what was kept back.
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

// sighting is a service that was found, by one answer or several.
type sighting struct {
	Service
	reached []netip.Addr // those of its addresses that an answer came from
	kept    bool         // it was not given yet
}

// learn takes the addresses of an answer, and where it came from. It tells whether the service's
// addresses are others now, or in another order: those that most machines can use come first, and
// among them those that an answer came from.
func (s *sighting) learn(named []netip.Addr, from netip.Addr) bool {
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
			return 2 * reach(a)
		}
		return 2*reach(a) + 1
	}
	slices.SortStableFunc(s.Addresses, func(a, b netip.Addr) int { return order(a) - order(b) })
	return !slices.Equal(before, s.Addresses)
}
