package timetest

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// backlog is the number of connections that can wait for Accept.
const backlog = 1024

// Network connects listeners and clients in memory. The zero value is ready for use.
type Network struct {
	listeners sync.Map // *listener by address
}

// Ports are unique across bubbles, so that parallel tests do not meet on the shared network.
var (
	shared   Network
	lastPort atomic.Uint32
)

// Run runs f as a subtest in its own bubble.
func Run(t *testing.T, name string, f func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { synctest.Test(t, f) })
}

// InBubble reports whether the caller runs in a bubble, whose clock starts on 2000-01-01.
func InBubble() bool { return time.Now().UTC().Year() == 2000 }

// Listen is net.Listen. In a bubble, the address must have an IP address, and only Dial reaches it.
func Listen(network, address string) (net.Listener, error) {
	if !InBubble() {
		return net.Listen(network, address)
	}
	return shared.Listen(network, address)
}

// Listen is like net.Listen. The address must have an IP address.
func (n *Network) Listen(network, address string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	if at.Port() == 0 {
		at = withNewPort(at)
	}
	l := &listener{network: n, at: at, waiting: make(chan net.Conn, backlog)}
	if _, taken := n.listeners.LoadOrStore(at.String(), l); taken {
		return nil, &net.OpError{Op: "listen", Net: network, Err: syscall.EADDRINUSE}
	}
	return l, nil
}

func withNewPort(at netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(at.Addr(), uint16(1024+lastPort.Add(1)%64000))
}

// Dial is DialContext without a context.
func Dial(network, address string) (net.Conn, error) {
	return DialContext(context.Background(), network, address)
}

// DialContext connects to a listener from Listen.
func DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if !InBubble() {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	return shared.DialContext(ctx, network, address)
}

// DialContext connects to a listener of this network.
func (n *Network) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	found, _ := n.listeners.Load(address)
	if l, ok := found.(*listener); ok {
		if near, far := connect(withNewPort(l.at), l.at); l.offer(far) {
			return near, nil
		}
	}
	return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
}

type listener struct {
	network *Network
	at      netip.AddrPort
	waiting chan net.Conn

	mu     sync.Mutex // protects closed, and sending on waiting
	closed bool
}

func (l *listener) offer(c net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || len(l.waiting) == backlog {
		return false
	}
	l.waiting <- c
	return true
}

func (l *listener) Accept() (net.Conn, error) {
	if c, ok := <-l.waiting; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l *listener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return net.ErrClosed
	}
	l.closed = true
	l.network.listeners.Delete(l.at.String())
	close(l.waiting)
	for c := range l.waiting {
		_ = c.Close()
	}
	return nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }
