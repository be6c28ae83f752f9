package ensemble

import (
	"crypto/rand"
	"fmt"
	"io"
	mrand "math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// node is one node with what it is given.
type node struct {
	t testing.TB
	*Ensemble
	syncer *syncer.Syncer
}

// smallLimits are limits that tests reach.
func smallLimits() limits.ZooKeeper {
	l := limits.Derive(0).ZooKeeper
	l.LogSegmentBytes = 4 << 10
	l.SnapshotEntries = 50
	l.BallastBytes = 64 << 10
	return l
}

func openOn(t testing.TB, rt mailbox.Runtime, random io.Reader, cfg Config) *node {
	t.Helper()
	return openTransport(t, rt, random, cfg, nil)
}

func openTransport(t testing.TB, rt mailbox.Runtime, random io.Reader, cfg Config, transport Transport) *node {
	t.Helper()
	return openDeps(t, cfg, Deps{Runtime: rt, Random: random, Transport: transport})
}

// openDeps opens on what it is given, a real file system and a syncer of its own. A node whose
// limits do not matter holds no ballast: making and removing it took a third of these tests' time.
func openDeps(t testing.TB, cfg Config, deps Deps) *node {
	t.Helper()
	if cfg.Limits == (limits.ZooKeeper{}) {
		cfg.Limits = limits.Derive(0).ZooKeeper
		cfg.Limits.BallastBytes = 0
	}
	s := syncer.New(deps.Runtime, syncer.Config{Name: "test"})
	deps.FS, deps.Syncer = vfs.OS(), s
	e, err := Open(cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	return &node{t: t, Ensemble: e, syncer: s}
}

// openThreads opens on real goroutines and waits until the node serves.
func openThreads(t testing.TB, cfg Config) *node {
	t.Helper()
	b := openOn(t, mailbox.NewThreads(clock.System()), rand.Reader, cfg)
	b.await()
	t.Cleanup(b.close)
	return b
}

func (b *node) close() {
	if err := b.Close(); err != nil {
		b.t.Error(err)
	}
	b.syncer.Close()
}

// await waits until the node serves: a read index, and for a new tree its secret.
func (b *node) await() {
	b.t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for !b.Serving() {
		if time.Now().After(deadline) {
			b.t.Fatalf("does not serve: %+v", b.Status())
		}
		done := make(chan error, 1)
		b.ReadIndex(func(_ uint64, err error) { done <- err })
		if err := <-done; err != nil {
			b.t.Fatal(err)
		}
	}
}

func (b *node) do(e znode.Entry, from Outbox) (znode.Outcome, error) {
	type response struct {
		out znode.Outcome
		err error
	}
	c := make(chan response, 1)
	b.Propose(Write{Entry: e, From: from}, func(out Applied, err error) { c <- response{out.Outcome, err} })
	a := <-c
	return a.out, a.err
}

func (b *node) must(e znode.Entry) znode.Outcome {
	b.t.Helper()
	out, err := b.do(e, nil)
	if err != nil || out.Err != jute.OK {
		b.t.Fatalf("entry of kind %d: %v, %v", e.Kind, err, out.Err)
	}
	return out
}

func (b *node) session(out Outbox, timeoutMs int32) Grant {
	b.t.Helper()
	c := make(chan Grant, 1)
	b.CreateSession(timeoutMs, out, func(g Grant, err error) {
		if err != nil {
			b.t.Error(err)
		}
		c <- g
	})
	return <-c
}

func (b *node) get(path string) (data string, stat jute.Stat, ok bool) {
	b.t.Helper()
	err := b.View(func(t *znode.Tree, _ *Watches) {
		var d []byte
		d, stat, ok = t.Peek(path)
		data = string(d)
	})
	if err != nil {
		b.t.Fatal(err)
	}
	return data, stat, ok
}

func create(path, data string, mode jute.CreateMode) jute.Op {
	return jute.Op{Type: jute.OpCreate, Path: path, Data: []byte(data), ACL: jute.OpenACL(), Flags: int32(mode)}
}

// op is a write of a session, or of the node itself.
func op(session int64, op jute.Op) znode.Entry {
	if session == 0 {
		return znode.Entry{Kind: znode.KindOp, Flags: znode.FlagInternal, Ops: []jute.Op{op}}
	}
	return znode.Entry{Kind: znode.KindOp, Session: session, Ops: []jute.Op{op}}
}

func set(path, data string) jute.Op {
	return jute.Op{Type: jute.OpSetData, Path: path, Data: []byte(data), Version: -1}
}

// outbox is a connection that remembers.
type outbox struct {
	mu     sync.Mutex
	lines  []string
	killed error
	ids    []jute.ID
	full   bool
}

func (o *outbox) Event(e Event) bool {
	o.report(fmt.Sprintf("%v %s", e.Type, e.Path))
	return !o.full
}

func (o *outbox) Access() znode.Access { return znode.Access{IDs: o.ids} }

func (o *outbox) Kill(reason error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.killed = reason
}

func (o *outbox) report(line string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lines = append(o.lines, line)
}

func (o *outbox) take() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := strings.Join(o.lines, ", ")
	o.lines = nil
	return s
}

func (o *outbox) death() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.killed
}

// seeded is randomness for nodes under the scheduler.
func seeded(seed uint64) io.Reader {
	return mrand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), byte(seed >> 16), byte(seed >> 24)})
}
