package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"cairn/cmd/cairn/cli/nodeconfig"
	"cairn/configs"
	"cairn/engine/node"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/unixsocket"
	"cairn/platform/vfs"
)

// A networkNode has the settings of a node on the network, but binds only loopback ports. It sees a
// client from the source address otherMachine as one on another machine, and a client from
// otherAccount as a local one whose account is not the operator's.
type networkNode struct {
	*node.Node
	t    *testing.T
	data string
}

var thisMachine, otherMachine, otherAccount = net.IPv4(127, 0, 0, 1), net.IPv4(127, 0, 0, 2), net.IPv4(127, 0, 0, 3)

// openNetworkNode starts a node with finished settings. The function adjust may be nil.
func openNetworkNode(t *testing.T, cfg *configs.Config, adjust func(*node.Config)) *networkNode {
	t.Helper()
	cfg.Memory = "1GiB" // the limit applies to the whole test process
	nc, err := nodeconfig.Node(cfg, slog.New(slog.DiscardHandler))
	must(t, err)
	if adjust != nil {
		adjust(&nc)
	}
	wall := clock.System()
	n, err := node.Open(nc, node.Deps{
		Runtime: mailbox.NewThreads(wall), Clock: wall, FS: halfEmpty{vfs.OS()}, Observer: observe.Discard(), Random: rand.Reader, Listen: listenDisguised,
		Socket: func() (net.Listener, error) { return unixsocket.Listen(unixsocket.Path(nc.Data)) },
	})
	must(t, err)
	t.Cleanup(func() { must(t, n.Close()) })
	select {
	case <-n.Ready():
	case <-time.After(2 * time.Minute):
		t.Fatal("not ready after two minutes")
	}
	return &networkNode{n, t, nc.Data}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// try runs a command on the node's Unix socket.
func (n *networkNode) try(in, line string) result {
	return cairn(in, append(strings.Fields(line), "--data", n.data)...)
}

// run is like try, and returns the output of a command that must succeed.
func (n *networkNode) run(in, line string) string {
	n.t.Helper()
	r := n.try(in, line)
	if r.code != 0 {
		n.t.Fatalf("%s: exit %d\n%s%s", line, r.code, r.out, r.errs)
	}
	return r.out
}

// trust returns a client's TLS configuration.
func (n *networkNode) trust() *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(n.run("", "cluster ca")))
	return &tls.Config{RootCAs: roots, ServerName: thisMachine.String()}
}

// dial connects to the listener of a protocol, as the caller. The other machine has no route to a
// listener on loopback.
func (n *networkNode) dial(ctx context.Context, protocol string, c accessCaller) (net.Conn, error) {
	all := n.Addresses()
	at, ok := all[protocol].(*net.TCPAddr)
	if !ok {
		at = all[node.KafkaLogin].(*net.TCPAddr)
	}
	if at.IP.IsLoopback() && c.from.Equal(otherMachine) {
		return nil, net.ErrClosed
	}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: c.from}}
	conn, err := dialer.DialContext(ctx, "tcp", (&net.TCPAddr{IP: thisMachine, Port: at.Port}).String())
	if err != nil || c.tls == nil {
		return conn, err
	}
	return tls.Client(conn, c.tls), nil
}

type disguisedListener struct {
	net.Listener
	host net.IP
}

func listenDisguised(network, address string) (net.Listener, error) {
	host, _, _ := net.SplitHostPort(address)
	l, err := net.Listen(network, "127.0.0.1:0")
	if ip := net.ParseIP(host); ip != nil {
		return disguisedListener{l, ip}, err
	}
	return disguisedListener{l, net.IPv4zero}, err
}

func (l disguisedListener) Addr() net.Addr {
	return &net.TCPAddr{IP: l.host, Port: l.Listener.Addr().(*net.TCPAddr).Port}
}

func (l disguisedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	switch from := *c.RemoteAddr().(*net.TCPAddr); {
	case from.IP.Equal(otherMachine):
		from.IP = net.IPv4(192, 0, 2, 7)
		return disguisedConn{c, &from}, nil
	case from.IP.Equal(otherAccount):
		from.IP = net.IPv4(127, 0, 0, 4) // no process has this connection
		return disguisedConn{c, &from}, nil
	}
	return c, nil
}

type disguisedConn struct {
	net.Conn
	from net.Addr
}

func (c disguisedConn) RemoteAddr() net.Addr { return c.from }
