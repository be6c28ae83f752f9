package link

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"cairn/platform/identity"
	"cairn/platform/timetest"
)

func newKey(t *testing.T) *identity.Key {
	t.Helper()
	k, err := identity.NewKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return &k
}

// wire remembers what went over the connections that were dialled.
type wire struct {
	mu       sync.Mutex
	reported bytes.Buffer
}

type lastRead struct {
	net.Conn
	w *wire
}

func (h lastRead) Write(b []byte) (int, error) {
	h.w.mu.Lock()
	h.w.reported.Write(b)
	h.w.mu.Unlock()
	return h.Conn.Write(b)
}

func (w *wire) has(text string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return bytes.Contains(w.reported.Bytes(), []byte(text))
}

func (w *wire) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := timetest.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return lastRead{c, w}, nil
}

// keyed are two nodes that can have keys; of the second it may be nil, as with an older build.
type keyed struct {
	a, b           *Link
	spaceA, spaceB *space
	keys           map[uint64]identity.Public
	wire           *wire
	sent           int
}

func newKeyed(t *testing.T, first, second *identity.Key) *keyed {
	t.Helper()
	k := &keyed{spaceA: &space{}, spaceB: &space{}, keys: map[uint64]identity.Public{}, wire: &wire{}}
	begun := func(nodeID uint64, key *identity.Key, r *space) *Link {
		cfg := testConfig(nodeID)
		cfg.Key = key
		if key != nil {
			k.keys[nodeID] = key.Public()
		}
		return beginOn(t, cfg, Deps{Listen: timetest.Listen, Dial: k.wire.dial}, r)
	}
	k.a, k.b = begun(1, first, k.spaceA), begun(2, second, k.spaceB)
	k.a.peers = Peers{2: {k.b.Listener().Address().String()}}
	k.b.peers = Peers{1: {k.a.Listener().Address().String()}}
	k.a.Start()
	k.b.Start()
	return k
}

// talk has both nodes hear each other, and returns what was said.
func (k *keyed) talk(t *testing.T) string {
	t.Helper()
	k.sent++
	reported := fmt.Sprintf("word %d", k.sent)
	for _, listener := range []struct {
		from *Link
		to   uint64
		r    *space
	}{{k.a, 2, k.spaceB}, {k.b, 1, k.spaceA}} {
		eventually(t, reported+" is heard", func() bool {
			listener.from.Send(Raft, listener.to, []byte(reported), true)
			return listener.r.see(func(r *space) bool {
				return len(r.got) > 0 && r.got[len(r.got)-1] == fmt.Sprintf("%d:%s", listener.from.cfg.NodeID, reported)
			})
		})
	}
	return reported
}

// A pair that talks in the clear is given keys, and goes on: at first on the connections that it
// has. When only keys count, nothing that is said can be read on the wire.
func TestKeysComeToARunningCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeyed(t, newKey(t), newKey(t))
		if reported := k.talk(t); !k.wire.has(reported) {
			t.Fatal("the wire is not heard")
		}
		k.a.SetKeys(Keys{Of: k.keys})
		k.talk(t)
		k.b.SetKeys(Keys{Of: k.keys})
		k.talk(t)
		k.a.SetKeys(Keys{Of: k.keys, Only: true})
		k.talk(t)
		k.b.SetKeys(Keys{Of: k.keys, Only: true})
		k.talk(t)
		eventually(t, "nothing can be read on the wire", func() bool { return !k.wire.has(k.talk(t)) })
		if k.spaceA.see(func(r *space) bool { return r.gone > 0 }) || k.spaceB.see(func(r *space) bool { return r.gone > 0 }) {
			t.Error("a box is taken for dead")
		}
		head := []byte("a secret head")
		if err := k.a.Stream(Raft, 2, head, 3, bytes.NewReader([]byte("abc"))); err != nil || k.wire.has(string(head)) {
			t.Errorf("a stream: %v", err)
		}
		if response, err := k.b.Request(Raft, 1, []byte("a secret question")); err != nil || string(response) != "node 2 asked a secret question" || k.wire.has("a secret question") {
			t.Errorf("a question: %q, %v", response, err)
		}
		c, err := k.a.Open(Raft, 2)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Write([]byte("a secret word")); err != nil {
			t.Fatal(err)
		}
		got := make([]byte, len("hello 1;a secret word"))
		for n := 0; n < len(got); {
			more, err := c.Read(got[n:])
			if err != nil {
				t.Fatal(err)
			}
			n += more
		}
		if string(got) != "hello 1;a secret word" || k.wire.has("a secret word") {
			t.Errorf("a pipe says %q", got)
		}
	})
}

// A node without a key, of an older build or put back to one, is heard until only keys count.
func TestANodeWithoutAKey(t *testing.T) {
	k := newKeyed(t, newKey(t), nil)
	k.talk(t)
	k.keys[2] = newKey(t).Public() // it had one before it was put back
	k.a.SetKeys(Keys{Of: k.keys})
	k.talk(t)
	k.a.SetKeys(Keys{Of: k.keys, Only: true})
	k.a.closePlaintext()
	down(t, k.a, 2)
	down(t, k.b, 1)
	if _, err := k.b.Request(Raft, 1, []byte("anything")); err == nil {
		t.Error("its question is answered")
	}
}

// A node that was away while the others got keys and gave up talking in the clear is heard by its
// own key, and hears them.
func TestANodeThatWasAwayWhileKeysCame(t *testing.T) {
	k := newKeyed(t, newKey(t), newKey(t))
	k.talk(t)
	k.a.SetKeys(Keys{Of: k.keys, Only: true})
	k.a.closePlaintext()
	eventually(t, "nothing can be read on the wire", func() bool { return !k.wire.has(k.talk(t)) })
}

// A node whose key is taken off the list, or another's, is heard no more at once.
func TestAKeyThatCountsNoMore(t *testing.T) {
	for what, key := range map[string]*identity.Key{"evicted": nil, "another machine's": newKey(t)} {
		t.Run(what, func(t *testing.T) {
			k := newKeyed(t, newKey(t), newKey(t))
			k.a.SetKeys(Keys{Of: k.keys, Only: true})
			k.b.SetKeys(Keys{Of: k.keys, Only: true})
			k.talk(t)
			changed := map[uint64]identity.Public{1: k.keys[1]}
			if key != nil {
				changed[2] = key.Public()
			}
			k.a.SetKeys(Keys{Of: changed, Only: true})
			down(t, k.a, 2)
			down(t, k.b, 1)
			eventually(t, "it knows that it is not wanted", k.b.KeyRejected)
			if k.a.KeyRejected() {
				t.Error("so does the one who does not want it")
			}
			if c, err := k.b.Open(Raft, 1); err == nil {
				_ = c.Close()
				t.Error("it opens a connection")
			}
		})
	}
}

// Plaintext connections have a grace period once TLS is required, but not those of a revoked node.
func TestRevocationClosesPlaintextConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeyed(t, newKey(t), nil)
		k.talk(t)
		k.a.SetKeys(Keys{Of: map[uint64]identity.Public{1: k.keys[1], 2: newKey(t).Public()}, Only: true})
		k.talk(t)
		k.a.SetKeys(Keys{Of: k.keys, Only: true})
		down(t, k.a, 2)
		down(t, k.b, 1)
	})
}

// down waits until no lane to a node is connected.
func down(t *testing.T, l *Link, to uint64) {
	t.Helper()
	eventually(t, fmt.Sprintf("box %d has lost box %d", l.cfg.NodeID, to), func() bool {
		for _, w := range l.related(&lane{id: watcherOf(to)}) {
			if w.isUp() {
				return false
			}
		}
		return true
	})
}

// porter lets machines in that know the secret.
type porter struct {
	secret identity.Secret
	open   atomic.Bool
}

func (g *porter) Secret() (identity.Secret, bool) { return g.secret, g.open.Load() }

func (g *porter) Join(_ net.Addr, request []byte) []byte {
	return append([]byte("you may "), request...)
}

// A machine that knows the secret may ask to join, and do nothing else.
func TestAMachineThatWantsToJoin(t *testing.T) {
	secret, err := identity.NewSecret(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	wrong, err := identity.NewSecret(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	g, w := &porter{secret: secret}, &wire{}
	cfg := testConfig(1)
	cfg.Key = newKey(t)
	l := beginOn(t, cfg, testDeps(), &space{})
	l.HandleJoining(g)
	l.Start()
	request := func(s identity.Secret) (string, error) {
		response, err := Join(t.Context(), w.dial, l.Listener().Address().String(), s, []byte("come in"))
		return string(response), err
	}
	if response, err := request(secret); err == nil {
		t.Errorf("nobody may join, and is told %q", response)
	}
	g.open.Store(true)
	if response, err := request(secret); err != nil || response != "you may come in" {
		t.Errorf("%q, %v", response, err)
	}
	if response, err := request(wrong); !errors.Is(err, identity.ErrSecret) {
		t.Errorf("with a wrong secret: %q, %v", response, err)
	}
	if w.has("come in") {
		t.Error("it can be read on the wire")
	}
	for range 2 * attemptsAtOnceEach { // who knows the secret may ask as often as it likes
		if _, err := request(secret); err != nil {
			t.Fatal(err)
		}
	}
}

// replacedSecret is a Joining whose secret is replaced as soon as a handshake has read it.
type replacedSecret struct {
	porter
	next identity.Secret
	read atomic.Bool
}

func (r *replacedSecret) Secret() (identity.Secret, bool) {
	if r.read.Swap(true) {
		return r.next, true
	}
	return r.secret, true
}

func TestARequestAfterTheSecretWasReplacedIsRefused(t *testing.T) {
	old, err1 := identity.NewSecret(rand.Reader)
	next, err2 := identity.NewSecret(rand.Reader)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	cfg := testConfig(1)
	cfg.Key = newKey(t)
	l := beginOn(t, cfg, testDeps(), &space{})
	l.HandleJoining(&replacedSecret{porter: porter{secret: old}, next: next})
	l.Start()
	dial, address := timetest.DialContext, l.Listener().Address().String()
	if response, err := Join(t.Context(), dial, address, old, []byte("come in")); err == nil || errors.Is(err, identity.ErrSecret) {
		t.Errorf("old secret: got %q, %v; want a completed handshake and no response", response, err)
	}
	if _, err := Join(t.Context(), dial, address, next, []byte("come in")); err != nil {
		t.Errorf("new secret: %v", err)
	}
}

// Whoever tries one secret after the other is soon not even listened to.
func TestUnauthenticatedRequestsAreRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		secret, err := identity.NewSecret(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		g := &porter{secret: secret}
		g.open.Store(true)
		cfg := testConfig(1)
		cfg.Key = newKey(t)
		l := beginOn(t, cfg, testDeps(), &space{})
		l.HandleJoining(g)
		l.Start()
		refused := 0
		for range 2 * attemptsAtOnceEach {
			wrong, err := identity.NewSecret(rand.Reader)
			if err != nil {
				t.Fatal(err)
			}
			_, err = Join(t.Context(), new(wire).dial, l.Listener().Address().String(), wrong, []byte("come in"))
			if err == nil {
				t.Fatal("a wrong secret is taken")
			}
			if !errors.Is(err, identity.ErrSecret) {
				refused++
			}
		}
		if refused < attemptsAtOnceEach/2 {
			t.Errorf("%d questions of %d in a moment are refused", refused, 2*attemptsAtOnceEach)
		}
	})
}

// A key that is taken off the list while a connection is being made counts no more either.
func TestAKeyThatGoesWhileItIsDialled(t *testing.T) {
	cfg := testConfig(1)
	cfg.Key = newKey(t)
	l := begin(t, cfg, &space{})
	kept, gone := newKey(t).Public(), newKey(t).Public()
	l.SetKeys(Keys{Of: map[uint64]identity.Public{2: kept}, Only: true})
	for key, want := range map[identity.Public]bool{kept: true, gone: false} {
		a, b := net.Pipe()
		defer b.Close()
		w := newLane(l, laneID{2, Raft, kindUrgent}, []string{"127.0.0.1:1"})
		if got := w.connected(tlsConn{tls.Client(a, &tls.Config{}), key}); got != want { //nolint:gosec // nothing is said on it
			t.Errorf("a connection with the key on the list: %v, taken: %v", want, got)
		}
		w.close()
	}
}

// What a machine has said to join opens nothing when somebody says it again, and somebody in
// between can pass it on, but neither read nor change it.
func TestAJoinIsWorthNothingToWhoHearsIt(t *testing.T) {
	secret, err := identity.NewSecret(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	requested := make(chan string, 10)
	g := &counted{porter{secret: secret}, requested}
	g.open.Store(true)
	cfg := testConfig(1)
	cfg.Key = newKey(t)
	l := beginOn(t, cfg, testDeps(), &space{})
	l.HandleJoining(g)
	l.Start()
	address, w := l.Listener().Address().String(), &wire{}
	if _, err := Join(t.Context(), w.dial, address, secret, []byte("come in")); err != nil || <-requested != "come in" {
		t.Fatal(err)
	}

	c, err := timetest.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Write(w.reported.Bytes()); err != nil {
		t.Fatal(err)
	}
	_ = c.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := io.Copy(io.Discard, c); err != nil && !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("what was heard is not refused at once: %v", err)
	}

	changed := func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := timetest.DialContext(ctx, network, address)
		return &changing{Conn: c}, err
	}
	if response, err := Join(t.Context(), changed, address, secret, []byte("come in")); err == nil {
		t.Errorf("what somebody has changed on the way is answered with %q", response)
	}
	if len(requested) > 0 {
		t.Errorf("%q was asked by who only heard it", <-requested)
	}
}

// counted tells what was asked.
type counted struct {
	porter
	requested chan string
}

func (g *counted) Join(from net.Addr, request []byte) []byte {
	g.requested <- string(request)
	return g.porter.Join(from, request)
}

// changing is a connection on which somebody changes the last thing that is said.
type changing struct {
	net.Conn
	reported int
}

func (c *changing) Write(b []byte) (int, error) {
	if c.reported++; c.reported > 2 { // the hello and the proof of the secret
		b = bytes.Clone(b)
		b[len(b)-1] ^= 1
	}
	return c.Conn.Write(b)
}

// A node that is looked for where another one is now does not keep that one away: strangers may
// begin few handshakes there.
func TestAnotherNodeAtItsAddress(t *testing.T) {
	k := newKeyed(t, newKey(t), newKey(t))
	lost := newKey(t).Public()
	k.a.SetKeys(Keys{Of: map[uint64]identity.Public{1: k.keys[1], 2: k.keys[2], 3: lost}, Only: true})
	k.b.SetKeys(Keys{Of: map[uint64]identity.Public{2: k.keys[2]}, Only: true}) // it does not know the others yet
	address := k.b.Listener().Address().String()
	for range 2 * attemptsAtOnceEach {
		if c, err := k.a.dial(t.Context(), laneID{3, Raft, kindBulk}, address, 1); !errors.Is(err, identity.ErrOther) {
			t.Fatalf("%v, %v", c, err)
		}
	}
	k.b.SetKeys(Keys{Of: k.keys, Only: true})
	c, err := k.a.dial(t.Context(), laneID{2, Raft, kindBulk}, address, 1)
	if err != nil {
		t.Fatal(err)
	}
	_ = c.Close()
}

// What is opened once, such as a snapshot's stream, finds a node that has moved where it has come
// from: it cannot say where it is before it has the snapshot.
func TestAStreamToANodeThatHasMoved(t *testing.T) {
	k := newKeyed(t, newKey(t), newKey(t))
	k.a.SetKeys(Keys{Of: k.keys, Only: true})
	k.b.SetKeys(Keys{Of: k.keys, Only: true})
	_, port, err := net.SplitHostPort(k.b.Listener().Address().String())
	if err != nil {
		t.Fatal(err)
	}
	k.a.SetPeers(Peers{2: {net.JoinHostPort("127.0.0.9", port)}}) // nobody is there
	k.a.mu.Lock()
	k.a.lastHost[2] = "127.0.0.1"
	k.a.mu.Unlock()
	if err := k.a.Stream(Raft, 2, []byte("head"), 4, strings.NewReader("body")); err != nil {
		t.Fatal(err)
	}
}
