package discovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"cairn/platform/loopback"
)

// neighbour answers on an interface as a machine with Avahi does.
func neighbour(t *testing.T, network, group, on string, respond func(*dns.Msg) []*dns.Msg) {
	t.Helper()
	i, err := net.InterfaceByName(on)
	if err != nil {
		t.Fatal(err)
	}
	c, err := net.ListenMulticastUDP(network, i, &net.UDPAddr{IP: net.ParseIP(group), Port: port})
	if err != nil {
		t.Fatal(err)
	}
	r := &stubResponder{conn: c, respond: respond}
	done := make(chan struct{})
	go func() { defer close(done); r.serve() }()
	t.Cleanup(func() { _ = c.Close(); <-done })
}

// Interfaces without a route to anywhere are asked on, each in the families that it has.
func TestEveryInterfaceIsAsked(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	for _, line := range []string{
		"link add four type veth peer name four-end", "link add six type veth peer name six-end",
		"link set four-end up", "link set four up", "link set six-end up", "link set six up", "-6 addr flush dev four", "addr add 192.0.2.1/24 dev four", "-6 addr flush dev six", "-6 addr add fe80::6/64 dev six nodad",
	} {
		loopback.IP(t, line)
	}
	neighbour(t, "udp4", "224.0.0.251", "four", records("pi-4.local. 120 A 192.0.2.4"))
	neighbour(t, "udp6", "ff02::fb", "six", records("pi-6.local. 120 AAAA fe80::6"))
	n := &Network{system: unknown}
	if got := lookup(t, n, "pi-4.local"); got != "192.0.2.4" {
		t.Errorf("by IPv4: %q", got)
	}
	if got := lookup(t, n, "pi-6.local"); got != "fe80::6%six" {
		t.Errorf("by IPv6: %q", got)
	}
}

// A start that is faster than the router listens as soon as the interface has its address.
func TestListenWaitsForItsAddress(t *testing.T) {
	t.Parallel()
	if !loopback.InNamespace(t) {
		return
	}
	reported := make(chan string, 10)
	n := &Network{Waiting: func(what string) { reported <- what }, system: func(ctx context.Context, host string) ([]netip.Addr, error) {
		if host == "node-1.lan" {
			return []netip.Addr{netip.MustParseAddr("192.0.2.1")}, nil
		}
		return unknown(ctx, host)
	}}
	for _, address := range []string{"192.0.2.1:9601", "node-1.lan:9602", "[2001:db8::1]:9601"} {
		host, _, _ := net.SplitHostPort(address)
		done := make(chan error, 1)
		go func() {
			l, err := n.Listen(t.Context(), "tcp", address)
			if err == nil {
				err = l.Close()
			}
			done <- err
		}()
		if what := <-reported; !strings.Contains(what, host) || !strings.Contains(what, "this machine has 127.0.0.1") {
			t.Errorf("%s: waits for %q", address, what)
		}
		if strings.HasPrefix(address, "[") {
			loopback.IP(t, "-6 addr add 2001:db8::1/128 dev lo")
		} else {
			loopback.IP(t, "addr add 192.0.2.1/32 dev lo")
		}
		if what := <-reported; what != "" {
			t.Errorf("%s: still waits for %q", address, what)
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
		loopback.IP(t, "addr flush dev lo scope global")
	}
}

// The system's resolver words each failure anew, with the port that it asked from.
func TestWaitingIsSaidOnce(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	looks, reported := 0, 0
	n := &Network{Waiting: func(string) { reported++ }, system: func(context.Context, string) ([]netip.Addr, error) {
		if looks++; looks == 4 {
			cancel()
		}
		return nil, fmt.Errorf("read udp 127.0.0.1:%d->127.0.0.1:53: connection refused", 40000+looks)
	}}
	if _, err := n.Listen(ctx, "tcp", "node-1.lan:9601"); !errors.Is(err, context.Canceled) || reported != 1 {
		t.Errorf("said %d times in %d looks: %v", reported, looks, err)
	}
}

func TestListenSaysAtOnceWhatDoesNotPass(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	n := &Network{Waiting: func(what string) { t.Errorf("waits for %q", what) }, system: unknown}
	if _, err := n.Listen(t.Context(), "tcp", l.Addr().String()); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("a port in use: %v", err)
	}
	if _, err := n.Listen(t.Context(), "tcp", "127.0.0.1"); err == nil {
		t.Error("an address without a port is taken")
	}
}

func TestWaitingEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	stopped := errors.New("stopped by a test")
	n := &Network{system: unknown, Waiting: func(string) { cancel(stopped) }}
	done := make(chan error, 1)
	go func() {
		_, err := n.Listen(ctx, "tcp", "node-1.lan:9601")
		done <- err
	}()
	select {
	case err := <-done:
		if !errors.Is(err, stopped) || !strings.Contains(err.Error(), "node-1.lan") {
			t.Error(err)
		}
	case <-time.After(20 * time.Second):
		t.Fatal("waits on")
	}
}
