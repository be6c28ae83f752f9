package link

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"cairn/platform/timetest"
)

func TestRequestsNeedNoDescriptor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var exhausted atomic.Bool
		start := func(id uint64, failure error) *Link {
			deps := testDeps()
			deps.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				if exhausted.Load() {
					return nil, failure
				}
				return timetest.DialContext(ctx, network, address)
			}
			return beginOn(t, testConfig(id), deps, &space{})
		}
		a, b := start(1, syscall.EMFILE), start(2, syscall.ETIMEDOUT)
		a.peers, b.peers = Peers{2: {b.Listener().Address().String()}}, Peers{1: {a.Listener().Address().String()}}
		a.Start()
		b.Start()
		up(t, a, 2)
		up(t, b, 1)
		exhausted.Store(true)
		for range 2 * tunnelHandlersMax {
			for _, l := range []*Link{a, b} {
				if got, err := l.Request(Raft, 3-l.cfg.NodeID, []byte("x")); string(got) != fmt.Sprintf("node %d asked x", l.cfg.NodeID) {
					t.Fatalf("node %d got %q, %v", l.cfg.NodeID, got, err)
				}
			}
		}
		if _, err := a.Request(Raft, 2, []byte("silence")); !errors.Is(err, errNoResponse) {
			t.Errorf("a request without a response: %v", err)
		}
		if _, err := a.Request(Broker, 2, []byte("x")); err == nil || len(a.tunnel.waiting) != 0 {
			t.Errorf("a dropped request: %v, %d waiting", err, len(a.tunnel.waiting))
		}
		time.Sleep(exhaustedFor)
		if b.tunnel.neededBy(1) {
			t.Error("the tunnel is still in use")
		}
	})
}

func FuzzTunneled(f *testing.F) {
	f.Add(tunneled{tunnelExhausted, Broker, 7, []byte("x")}.encode())
	f.Add([]byte(tunnelPrefix))
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, ok := decodeTunneled(b); ok && (m.protocol >= protocols || !bytes.Equal(m.encode(), b)) {
			t.Fatalf("%q decodes as %+v", b, m)
		}
	})
}
