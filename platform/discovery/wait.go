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
	"syscall"
	"time"
)

const (
	// tryPause is the delay between two checks of whether the network is ready. checkTimeout is the
	// timeout of one check.
	tryPause     = 250 * time.Millisecond
	checkTimeout = 2 * time.Second
	// remindTime is how often Network.Waiting is called again while the wait continues.
	remindTime = time.Minute
)

// ErrNotYet means that an address cannot be listened on yet, because no interface has it or its
// name does not resolve. The condition is normally temporary.
var ErrNotYet = errors.New("the network is not ready yet")

// waitStatus is the last status reported to Network.Waiting for one wait.
type waitStatus struct {
	what string
	at   time.Time
}

// reportWait passes the status of one wait to Network.Waiting, if the status has changed or a
// reminder is due. The first argument identifies the wait. The second describes what is still
// missing, and is empty when the wait is over.
func (n *Network) reportWait(thing, missing string) {
	n.mu.Lock()
	was := n.waitStatus[thing]
	changed := missing != was.what || missing != "" && time.Since(was.at) >= remindTime
	if n.waitStatus == nil {
		n.waitStatus = map[string]waitStatus{}
	}
	switch {
	case missing == "":
		delete(n.waitStatus, thing)
	case changed:
		n.waitStatus[thing] = waitStatus{missing, time.Now()}
	}
	n.mu.Unlock()
	if changed && n.Waiting != nil {
		n.Waiting(missing)
	}
}

// Await waits for a network condition by polling the try function. That function returns a
// description of what is still missing, or "" once the condition holds. Await also ends if the
// function returns an error or ctx is done. The string argument identifies the wait. Every change
// of the description is passed to Network.Waiting, so the function must always describe the same
// condition with the same text.
//
// Waiting is needed after a power failure: the machine boots faster than the router that provides
// its DHCP lease and DNS.
func (n *Network) Await(ctx context.Context, thing string, try func(ctx context.Context) (missing string, err error)) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, checkTimeout)
		missing, err := try(attempt)
		cancel()
		if err != nil {
			return err
		}
		n.reportWait(thing, missing)
		if missing == "" {
			return nil
		}
		timer := time.NewTimer(tryPause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return fmt.Errorf("waited for %s: %w", missing, context.Cause(ctx))
		}
	}
}

// Listen is like net.Listen, but waits until the host in address resolves and an interface has that
// address. Other errors, such as a port in use, are returned immediately.
func (n *Network) Listen(ctx context.Context, network, address string) (l net.Listener, err error) {
	err = n.Await(ctx, address, func(attempt context.Context) (missing string, err error) {
		l, missing, err = n.listen(attempt, network, address)
		return missing, err
	})
	return l, err
}

// ListenNow is like Listen, but returns ErrNotYet instead of waiting. It is for callers that can
// listen on another address in the meantime.
func (n *Network) ListenNow(ctx context.Context, network, address string) (net.Listener, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	attempt, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	l, missing, err := n.listen(attempt, network, address)
	if err != nil {
		return nil, err
	}
	n.reportWait(address, missing)
	if missing != "" {
		return nil, fmt.Errorf("%w: waiting for %s", ErrNotYet, missing)
	}
	return l, nil
}

// listen makes one attempt to listen. If the network is not ready, the string result says what to
// wait for before the next attempt.
func (n *Network) listen(ctx context.Context, network, address string) (l net.Listener, missing string, err error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" {
		l, err = net.Listen(network, address)
		return l, "", err
	}
	addresses, err := n.Lookup(ctx, host)
	if err != nil {
		if _, err := net.LookupPort(network, port); err != nil {
			return nil, "", err
		}
		// Leave the lookup error out of the description. Its text differs on each attempt, so every
		// attempt would be reported to Network.Waiting as a change.
		return nil, fmt.Sprintf("the name %s to resolve, in order to listen on it", host), nil
	}
	slices.SortStableFunc(addresses, func(a, b netip.Addr) int { return addressRank(a) - addressRank(b) })
	for _, a := range addresses {
		l, err = net.Listen(network, net.JoinHostPort(a.String(), port))
		if err == nil || !isAddressMissing(a, err) {
			return l, "", err
		}
	}
	return nil, fmt.Sprintf("an interface to have the listen address %s; this machine has %s", described(host, addresses), join(OwnAddresses())), nil
}

// isAddressMissing reports whether a listen error means that no interface has the address yet.
func isAddressMissing(a netip.Addr, err error) bool {
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		return true
	}
	if a.Zone() == "" {
		return false
	}
	_, missing := net.InterfaceByName(a.Zone())
	return missing != nil
}

func described(host string, addresses []netip.Addr) string {
	if len(addresses) == 1 && addresses[0].String() == host {
		return host
	}
	return fmt.Sprintf("%s (%s)", join(addresses), host)
}

func join(addresses []netip.Addr) string {
	if len(addresses) == 0 {
		return "none"
	}
	var texts []string
	for _, a := range addresses {
		texts = append(texts, a.String())
	}
	return strings.Join(texts, ", ")
}

// OwnNetworks returns this machine's externally reachable addresses with their prefix lengths, in a
// stable order: LAN addresses first, then those of VPNs, then those of container networks.
func OwnNetworks() []netip.Prefix {
	var own []netip.Prefix
	rank := map[netip.Prefix]int{}
	interfaces, _ := net.Interfaces() // on error, assume there are no interfaces
	for _, i := range interfaces {
		near, _ := networks(i)
		for _, p := range near {
			if a := p.Addr(); a.IsLoopback() || a.Is6() && a.IsLinkLocalUnicast() {
				continue
			}
			own, rank[p] = append(own, p), interfaceRank(i)
		}
	}
	slices.SortFunc(own, func(a, b netip.Prefix) int {
		return cmp.Or(rank[a]-rank[b], addressRank(a.Addr())-addressRank(b.Addr()), a.Addr().Compare(b.Addr()))
	})
	return own
}

// FixedNetworks is OwnNetworks without the floating address.
func (n *Network) FixedNetworks() []netip.Prefix { return without(OwnNetworks(), n.Floating) }

func without(list []netip.Prefix, address netip.Addr) []netip.Prefix {
	return slices.DeleteFunc(list, func(p netip.Prefix) bool { return p.Addr() == address })
}

// OwnNames returns the host names and addresses by which other machines may know this machine.
func OwnNames() []string {
	names := []string{"localhost"}
	if name, err := os.Hostname(); err == nil {
		label, _, _ := strings.Cut(name, ".")
		names = append(names, name, label, label+".local")
	}
	for _, a := range OwnAddresses() {
		names = append(names, a.WithZone("").String())
	}
	return names
}

// OwnAddresses returns this machine's current addresses, with the most widely reachable first.
func OwnAddresses() []netip.Addr {
	var own []netip.Addr
	interfaces, _ := net.Interfaces() // on error, assume there are no interfaces
	for _, i := range interfaces {
		near, _ := networks(i)
		for _, p := range near {
			a := p.Addr()
			if a.Is6() && a.IsLinkLocalUnicast() {
				a = a.WithZone(i.Name)
			}
			own = append(own, a)
		}
	}
	slices.SortStableFunc(own, func(a, b netip.Addr) int {
		if a.IsLoopback() != b.IsLoopback() {
			if b.IsLoopback() {
				return -1
			}
			return 1
		}
		return addressRank(a) - addressRank(b)
	})
	return own
}
