//go:build site

package site

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"cairn/test/harness"
)

type direction int

const (
	fromClient direction = iota
	fromServer
)

// link is a TCP proxy between the site and a remote system. It fails at the worst moment: when the
// receiver has the records, and its acknowledgement is on the way.
type link struct {
	address, server  string
	acknowledgements direction
	failing          atomic.Bool  // the next acknowledgement takes the link down
	unanswered       atomic.Int32 // connections that it has accepted and closed while it was down

	mu   sync.Mutex      // protects the fields below
	up   context.Context // ends when the link goes down
	drop context.CancelFunc
}

func startLink(t *testing.T, address, server string, acknowledgements direction) *link {
	l := &link{address: address, server: server, acknowledgements: acknowledgements}
	l.repair(t)
	l.forward(t, address, server)
	return l
}

// forward adds a server behind the link. Only the first server's acknowledgements take it down.
func (l *link) forward(t *testing.T, address, server string) {
	var listener net.Listener
	// Until its exec, another test's child process can hold the socket with which the port was found.
	harness.Eventually(t, "the link listens", func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	})
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go l.serve(client, server)
		}
	}()
}

// fail returns once an acknowledgement is lost, so the link must have traffic.
func (l *link) fail(t *testing.T) {
	t.Helper()
	up, _ := l.state()
	l.failing.Store(true)
	select {
	case <-up.Done():
	case <-harness.Context(t).Done():
		t.Fatalf("the link to %s has no traffic", l.server)
	}
}

func (l *link) repair(t *testing.T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failing.Store(false)
	l.up, l.drop = context.WithCancel(t.Context())
}

func (l *link) state() (context.Context, context.CancelFunc) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.up, l.drop
}

func (l *link) serve(client net.Conn, address string) {
	defer client.Close()
	up, drop := l.state()
	if address != l.server {
		drop = func() {}
	}
	server, err := new(net.Dialer).DialContext(up, "tcp", address)
	if err != nil {
		l.unanswered.Add(1)
		return
	}
	defer server.Close()
	defer context.AfterFunc(up, func() { client.Close(); server.Close() })()
	var wg sync.WaitGroup
	wg.Go(func() { l.carry(client, server, fromClient, drop) })
	l.carry(server, client, fromServer, drop)
	wg.Wait()
}

// carry copies one direction to its end, even if the other has failed. So an intact link loses nothing.
func (l *link) carry(from, to net.Conn, d direction, drop func()) {
	defer to.(*net.TCPConn).CloseWrite()
	for buffer := make([]byte, 16<<10); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		if d == l.acknowledgements && l.failing.Load() {
			drop()
			return
		}
		_, _ = to.Write(buffer[:n])
	}
}
