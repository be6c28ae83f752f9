package link

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// slowPeer returns a link whose only peer, node 2, is a TCP listener, and a function that accepts the
// link's next connection and reads its hello. The link is not started.
func slowPeer(t *testing.T) (*Link, func() net.Conn) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	_ = listener.SetDeadline(time.Now().Add(20 * time.Second))
	cfg := testConfig(1)
	cfg.Peers = Peers{2: {listener.Addr().String()}}
	return begin(t, cfg, &space{}), func() net.Conn {
		for {
			c, err := listener.Accept()
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = c.Close() })
			if _, err := readHello(c); err == nil { // on a busy machine, the TCP connect may time out
				return c
			}
		}
	}
}

// A peer that has no CPU time keeps its connection, both during the handshake and after it.
func TestASlowPeerKeepsItsConnection(t *testing.T) {
	l, accept := slowPeer(t)
	l.Send(Raft, 2, nil, true) // starts the lane; the message is dropped
	c := accept()
	_ = c.SetReadDeadline(time.Now().Add(3 * fastHandshake))
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the handshake was abandoned: %v", err)
	}
	if _, err := c.Write([]byte{byte(verdictOK)}); err != nil {
		t.Fatal(err)
	}
	// Fast responses end the allowance for the slow handshake.
	_ = c.SetReadDeadline(time.Now().Add(20 * time.Second))
	probe := make([]byte, 4)
	for i := range 6 + 3*silentProbes {
		if _, err := io.ReadFull(c, probe); err != nil {
			t.Fatalf("probe %d: %v", i, err)
		}
		if i < 6 {
			_, _ = c.Write([]byte{responseProbe})
		}
	}
}
