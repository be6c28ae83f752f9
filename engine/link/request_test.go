package link

import (
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"cairn/platform/identity"
	"cairn/platform/timetest"
)

// Whoever reaches the door may ask; only peers may do more.
func TestAnUnauthenticatedPeerMayAsk(t *testing.T) {
	_, b, _, spaceB := pair(t)
	cfg := testConfig(3)
	cfg.Peers = Peers{2: {b.Listener().Address().String()}}
	unauthenticated := begin(t, cfg, &space{})
	unauthenticated.Start()
	response, err := unauthenticated.Request(Raft, 2, []byte("who I am"))
	if err != nil || string(response) != "node 3 asked who I am" {
		t.Fatalf("%q, %v", response, err)
	}
	if _, err := unauthenticated.Request(Raft, 2, []byte("silence")); !errors.Is(err, errNoResponse) {
		t.Fatalf("a node that does not answer: %v", err)
	}
	if _, err := unauthenticated.Request(Raft, 9, nil); !errors.Is(err, ErrClosed) {
		t.Fatalf("a node that is not known: %v", err)
	}
	if err := unauthenticated.Stream(Raft, 2, nil, 1, strings.NewReader("x")); !errors.Is(err, verdictUnknown) {
		t.Fatalf("a stranger's stream: %v", err)
	}
	if spaceB.see(func(r *space) bool { return len(r.streams)+len(r.got) > 0 }) {
		t.Fatal("a stranger's message came through")
	}
}

// Peers come, change their address, and go.
func TestPeersChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, spaceA, spaceB := pair(t)
		// The end of a connection is reported only if something has arrived on it.
		a.Send(Raft, 2, []byte("first"), true)
		b.Send(Raft, 1, []byte("first"), true)
		received := func(r *space) bool { return len(r.got) > 0 }
		eventually(t, "both connections are in use", func() bool { return spaceA.see(received) && spaceB.see(received) })
		third := &space{}
		cfg := testConfig(3)
		cfg.Peers = Peers{1: {a.Listener().Address().String()}}
		c := begin(t, cfg, third)
		c.Start()
		a.SetPeers(Peers{2: {b.Listener().Address().String()}, 3: {c.Listener().Address().String()}})
		up(t, a, 3)
		up(t, c, 1)
		a.Send(Raft, 3, []byte("welcome"), false)
		eventually(t, "the third is reached", func() bool { return third.see(func(r *space) bool { return len(r.got) == 1 }) })

		gone := spaceA.see(func(r *space) bool { return r.gone > 0 })
		if gone {
			t.Fatal("nobody has gone")
		}
		a.SetPeers(Peers{3: {c.Listener().Address().String()}})
		eventually(t, "the second's connections end", func() bool {
			return spaceA.see(func(r *space) bool { return r.gone > 0 }) && spaceB.see(func(r *space) bool { return r.gone > 0 })
		})
		if err := a.Stream(Raft, 2, nil, 1, strings.NewReader("x")); !errors.Is(err, ErrClosed) {
			t.Fatalf("a stream to one that is no peer any more: %v", err)
		}

		moved := testConfig(3)
		moved.Peers = cfg.Peers
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		again := &space{}
		d := begin(t, moved, again)
		d.Start()
		a.SetPeers(Peers{3: {d.Listener().Address().String()}})
		reached := func(r *space) func() bool {
			return func() bool {
				a.Send(Raft, 3, []byte("at the new place"), true)
				return r.see(func(r *space) bool { return len(r.got) > 0 })
			}
		}
		eventually(t, "it is reached at its new address", reached(again))
	})
}

// A node is told that another one moves before that one has. What they say to each other goes on,
// and at the new place once somebody is there; the old one's end is no end of the node.
func TestAPeerMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, _, spaceB := pair(t)
		next, err := timetest.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		address := next.Addr().String()
		_ = next.Close() // nobody is there yet
		a.SetPeers(Peers{2: {address, b.Listener().Address().String()}})
		a.Send(Raft, 2, []byte("before"), false)
		eventually(t, "a message comes at the old address", func() bool { return spaceB.see(func(r *space) bool { return len(r.got) == 1 }) })
		if spaceB.see(func(r *space) bool { return r.gone+r.lost > 0 }) {
			t.Fatal("a connection ended")
		}
		if response, err := a.Request(Raft, 2, []byte("x")); err != nil || len(response) == 0 {
			t.Fatalf("a question: %q, %v", response, err)
		}
		b.Listener().MoveTo(address)
		eventually(t, "the lanes lead to the new address", func() bool {
			a.mu.Lock()
			defer a.mu.Unlock()
			for _, k := range []kind{kindBulk, kindUrgent} {
				w := a.lanes[laneID{2, Raft, k}]
				w.mu.Lock()
				c := w.conn
				w.mu.Unlock()
				if c == nil || c.RemoteAddr().String() != address {
					return false
				}
			}
			return true
		})
		a.Send(Raft, 2, []byte("after"), true)
		eventually(t, "a message comes at the new address", func() bool { return spaceB.see(func(r *space) bool { return len(r.got) == 2 }) })
		if spaceB.see(func(r *space) bool { return r.gone > 0 }) {
			t.Error("the move was taken for the node's end")
		}
	})
}

func TestOnlyTheListedKeyAuthenticatesACaller(t *testing.T) {
	own, other := newKey(t).Public(), newKey(t).Public()
	conn, _ := net.Pipe()
	for name, c := range map[string]struct {
		listed map[uint64]identity.Public
		shown  *identity.Public
		want   bool
	}{
		"its key":          {map[uint64]identity.Public{2: own}, &own, true},
		"plaintext":        {map[uint64]identity.Public{2: own}, nil, false},
		"another node's":   {map[uint64]identity.Public{2: own, 3: other}, &other, false},
		"no key is listed": {nil, &own, false},
	} {
		l := &Link{keys: Keys{Of: c.listed}}
		if got := l.caller(&incoming{conn: conn, key: c.shown}, 2); got.Authenticated != c.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
