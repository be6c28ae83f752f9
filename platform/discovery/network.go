package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// Timeouts and limits for resolving .local names.
const (
	// headStart is how long the system resolver runs alone before an mDNS query is sent as well.
	headStart = 100 * time.Millisecond
	// findTime is the timeout of one attempt to resolve a name.
	findTime = 4 * time.Second
	// keepTime is how long a result is cached before it is refreshed. The stale result is still
	// served during the refresh.
	keepTime = 2 * time.Minute
	// againTime is the minimum time between the starts of two searches for the same name. It
	// doubles with each search that finds nothing new, up to againMax.
	againTime = time.Second
	againMax  = 8 * time.Second
	// namesMax is the maximum number of cached names.
	namesMax = 256
)

// Network resolves names, dials and listens on the local network. The zero value is ready to use,
// and the methods are safe for concurrent use.
type Network struct {
	// Waiting, if not nil, receives a description of what Listen, ListenNow or Await is waiting
	// for. It is called whenever the description changes, and once a minute otherwise. When the
	// wait ends, it is called with "".
	Waiting func(what string)
	// Floating, if valid, is an address that moves between machines. It is never announced as this
	// machine's.
	Floating netip.Addr

	// OwnsHostName means that no other program announces this machine, so Announce adds its host name.
	OwnsHostName bool
	system       func(ctx context.Context, host string) ([]netip.Addr, error) // nil: the system's resolver
	links        func() ([]*link, error)                                      // nil: openLinks

	mu         sync.Mutex // protects the fields below; never held while blocking
	names      map[string]*name
	waitStatus map[string]waitStatus // keyed by the thing being waited for
}

// name is the cache entry of a .local name.
type name struct {
	addresses []netip.Addr
	search    *search // the latest search; may be in progress
	until     time.Time
	fruitless int // consecutive searches that found nothing new
}

// search is one attempt to resolve a name. Its result may be read once the done channel is closed.
type search struct {
	began     time.Time
	done      chan struct{}
	addresses []netip.Addr
	err       error
}

// Lookup returns the addresses of a host. An IP address resolves to itself. For a .local name,
// Lookup returns cached addresses immediately, even though they may be stale; DialContext triggers
// a refresh when it cannot connect to any of them.
func (n *Network) Lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	if a, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{a}, nil
	}
	if !isLocal(host) {
		return n.resolve(ctx, host)
	}
	known, s := n.known(host)
	if len(known) > 0 {
		return known, nil
	}
	select {
	case <-s.done:
		if s.err != nil {
			return nil, fmt.Errorf("resolve %s: %w", host, s.err)
		}
		return slices.Clone(s.addresses), nil
	case <-ctx.Done():
		return nil, fmt.Errorf("resolve %s: %w", host, ctx.Err())
	}
}

// resolve resolves host with the system resolver.
func (n *Network) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	if n.system != nil {
		return n.system(ctx, host)
	}
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for i := range found {
		found[i] = found[i].Unmap()
	}
	return found, err
}

// keyOf returns the cache key of a host name.
func keyOf(host string) string { return strings.ToLower(strings.TrimSuffix(host, ".")) }

// known returns the cached addresses of a .local name, and the latest attempt to resolve that name.
// If the cache entry is missing or expired, known starts a new attempt in the background.
//
// The attempt does not use the caller's context. A dial to another node can time out after little
// more than 100 ms, which may be too short to resolve the name. The attempt continues after such a
// timeout, so that the caller's next dial finds the addresses in the cache.
func (n *Network) known(host string) ([]netip.Addr, *search) {
	n.mu.Lock()
	defer n.mu.Unlock()
	k := n.names[keyOf(host)]
	if k == nil {
		if n.names == nil || len(n.names) >= namesMax {
			n.names = map[string]*name{}
		}
		k = &name{}
		n.names[keyOf(host)] = k
	}
	if now := time.Now(); !now.Before(k.until) {
		k.search = &search{began: now, done: make(chan struct{})}
		k.until = now.Add(2 * findTime) // provisional; set again when the search ends
		go n.search(k, k.search, host)
	}
	return slices.Clone(k.addresses), k.search
}

// search resolves the name and caches the result. If that fails, the previously cached addresses
// stay. They are probably still right, because Wi-Fi access points often drop multicast packets,
// whereas a machine rarely changes its address.
func (n *Network) search(k *name, s *search, host string) {
	s.addresses, s.err = n.find(host)
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.err != nil || slices.Equal(s.addresses, k.addresses) {
		k.fruitless++
	} else {
		k.fruitless = 0
		k.addresses = s.addresses
	}
	k.until = s.began.Add(keepTime)
	if s.err != nil {
		k.until = k.again()
	}
	close(s.done)
}

// again returns the earliest time for the next search, after a name was not found or its addresses
// were unreachable. It backs off exponentially, because every machine on the link receives the
// query.
func (k *name) again() time.Time {
	return k.search.began.Add(min(againTime<<min(k.fruitless, 8), againMax))
}

// invalidate makes a name's cache entry expire early, because its addresses were unreachable.
func (n *Network) invalidate(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	k := n.names[keyOf(host)]
	if k == nil {
		return
	}
	select {
	case <-k.search.done:
		if soon := k.again(); soon.Before(k.until) {
			k.until = soon
		}
	default: // a search is already in progress
	}
}

// find resolves a .local name. It queries the system resolver first. After headStart it queries
// mDNS too, without waiting for the system resolver, because an unresponsive DNS server would
// outlast any caller's timeout. If both queries fail and the name is this machine's own, find
// returns the machine's addresses.
func (n *Network) find(host string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(context.Background(), findTime)
	defer cancel()
	type found struct {
		addresses []netip.Addr
		err       error
	}
	responses := make(chan found, 2)
	go func() {
		a, err := n.resolve(ctx, host)
		responses <- found{a, err}
	}()
	query := func() {
		links := n.links
		if links == nil {
			links = openLinks
		}
		a, err := multicast(ctx, links, host)
		responses <- found{a, err}
	}
	timer := time.NewTimer(headStart)
	defer timer.Stop()
	var errs []error
	requested := false
	for len(errs) < 2 {
		select {
		case f := <-responses:
			if f.err == nil && len(f.addresses) > 0 {
				return f.addresses[:min(len(f.addresses), addressesMax)], nil
			}
			errs = append(errs, cmp.Or(f.err, errNoAddress))
		case <-timer.C:
		}
		if !requested {
			requested = true
			go query()
		}
	}
	if own := ownName(host); len(own) > 0 {
		return own, nil
	}
	return nil, fmt.Errorf("%w; %w", errs[0], errs[1])
}

var errNoAddress = errors.New("the name has no address")

// ownName returns this machine's addresses if host is the machine's own .local name.
func ownName(host string) []netip.Addr {
	name, err := os.Hostname()
	label, _, _ := strings.Cut(name, ".")
	if err != nil || !strings.EqualFold(strings.TrimSuffix(host, "."), label+".local") {
		return nil
	}
	return slices.DeleteFunc(OwnAddresses(), netip.Addr.IsLoopback)
}
