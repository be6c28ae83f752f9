package sim

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"cairn/engine/control/cluster"
	"cairn/engine/ensemble/raftlog/powercut"
	boxlink "cairn/engine/link"
	"cairn/engine/node"
	"cairn/engine/storage/datadir"
	"cairn/platform/identity"
	"cairn/platform/vfs"
)

// bootstrap is a run whose nodes know a secret and how many they are, and nothing else. Each waits
// as `cairn start` does (node.Form), under TLS, over the world's connections. Then it opens as a
// node.
type bootstrap struct {
	secret identity.Secret
	// loss is how many of a hundred connections and findings come to nothing.
	loss int
	// unnamed: the nodes listen everywhere, and learn their addresses from each other.
	unnamed bool
}

const (
	bootstrapPort = "9601"
	// foundedMax is how long the nodes may take until they serve, from when nothing goes wrong any
	// more.
	foundedMax = 90 * time.Second
	// powerSpan is from when to when nodes lose power while they found a cluster.
	powerSpan = 20 * time.Second
	// bootstrapSeeds are how many clusters are founded where nobody asks for a number.
	bootstrapSeeds = 3
)

// newBootstrap gives the nodes keys whose order is that of their numbers, which the founders
// follow.
func newBootstrap(w *world) *bootstrap {
	r := w.rand()
	random := rand.NewChaCha8([32]byte{byte(w.cfg.seed), byte(w.cfg.seed >> 8), byte(w.cfg.seed >> 16)})
	s, err := identity.NewSecret(random)
	if err != nil {
		w.t.Fatal(err)
	}
	type keyed struct {
		mem *vfs.Mem
		key identity.Public
	}
	var disks []keyed
	for range w.ids {
		d := keyed{mem: vfs.NewMem()}
		if err := datadir.Make(d.mem, dataDir); err != nil {
			w.t.Fatal(err)
		}
		k, err := identity.ReadOrMake(d.mem, dataDir, random)
		if err != nil {
			w.t.Fatal(err)
		}
		d.key = k.Public()
		disks = append(disks, d)
	}
	slices.SortFunc(disks, func(a, b keyed) int { return bytes.Compare(a.key[:], b.key[:]) })
	for i, id := range w.ids {
		w.nodes[id].mem = disks[i].mem
	}
	for _, id := range w.ids { // nobody has set the clocks yet
		w.nodes[id].wall.off = w.era().Sub(w.clock.Now().Wall)
	}
	return &bootstrap{secret: s, loss: r.IntN(40), unnamed: r.IntN(2) == 0}
}

// listens is where a node listens for the others.
func (f *bootstrap) listens(b *nodeID) string {
	if f.unnamed {
		return ":" + bootstrapPort
	}
	return net.JoinHostPort(nodeAddress(b.id).Addr().String(), bootstrapPort)
}

// form waits until the node belongs to a cluster, and opens it then.
func (b *nodeID) form() {
	w := b.w
	if b.bootstrap != nil {
		return
	}
	p := w.newProcess(b)
	ctx, cancel := context.WithCancel(context.Background())
	p.giveUp = cancel
	b.bootstrap = p
	deps := p.deps()
	at := net.JoinHostPort(nodeAddress(b.id).Addr().String(), bootstrapPort)
	w.trace("box %d waits for a cluster", b.id)
	go func() {
		defer cancel()
		err := node.Form(ctx, w.nodeConfig(b), deps, cluster.BootstrapConfig{
			Secret: w.bootstrap.secret, Expect: len(w.ids), Own: func() string { return at }, Listen: w.bootstrap.listens(b), Find: p.find,
			Waits: func(string, func() string) {},
		})
		w.sched.Pass()
		defer w.sched.Pass()
		p.closed = true
		if p.dead {
			return
		}
		b.bootstrap = nil
		if err != nil {
			w.failf("box %d founds nothing: %v", b.id, err)
			return
		}
		w.sched.After(0, "founded", func() {
			if b.proc == nil && b.bootstrap == nil && !w.over {
				b.start()
			}
		})
	}()
}

// endBootstrap is the end of a process that waits for a cluster, by kill or for want of power.
func (b *nodeID) endBootstrap(reported bool) {
	p := b.bootstrap
	if p == nil {
		return
	}
	b.w.trace("box %d ends while it waits, told %v", b.id, reported)
	p.dead, b.bootstrap = true, nil
	b.w.net.ended(p, reported)
	if reported {
		b.mem = b.mem.CrashAll()
	} else {
		b.mem = b.mem.Crash(b.w.rand())
	}
	p.giveUp()
	b.w.ending = append(b.w.ending, p)
}

// find is multicast: it finds the node itself too, and loses some.
func (p *process) find(found func(address string)) {
	w := p.nodeID.w
	for _, id := range w.ids {
		if w.rand().IntN(100) >= w.bootstrap.loss {
			w.sched.After(w.net.latency(), "found", func() {
				found(net.JoinHostPort(nodeAddress(id).Addr().String(), bootstrapPort))
			})
		}
	}
}

// dial is the process's Deps.Dial: it reaches what listens in another node.
func (p *process) dial(ctx context.Context, _, address string) (net.Conn, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	w := p.nodeID.w
	dialled, refused := make(chan net.Conn, 1), make(chan struct{})
	reach := func() {
		refuse := func(after time.Duration) { w.sched.After(after, "no connection", func() { close(refused) }) }
		b := w.nodes[uint64(at.Addr().As4()[3])]
		if b == nil || ctx.Err() != nil || w.net.state(p.nodeID.id, b.id) != open || b.paused || w.rand().IntN(100) < w.bootstrap.loss {
			refuse(silence)
			return
		}
		c, err := b.respond(p, int(at.Port()))
		if err != nil {
			refuse(0)
			return
		}
		dialled <- c
	}
	w.net.call(func() { w.sched.After(w.net.latency(), "dial", reach) })
	select {
	case c := <-dialled:
		return c, nil
	case <-refused:
		return nil, errRefused
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// respond connects another process with what listens here at a port.
func (b *nodeID) respond(from *process, port int) (net.Conn, error) {
	p := b.proc
	if b.bootstrap != nil {
		p = b.bootstrap
	}
	if p == nil || p.listeners[port] == nil {
		return nil, errRefused
	}
	c := newCable(b.w.net, from, p)
	b.w.net.cables = append(b.w.net.cables, c)
	return c.ends[0].pipe, p.listeners[port].connect(c.ends[1].pipe)
}

// openJoining lets those in that know the secret: the one part of a real link that a founded
// cluster needs here.
func (l *link) openJoining() {
	cfg := l.cfg
	cfg.Peers = nil
	port, err := boxlink.New(cfg, boxlink.Deps{Listen: l.p.listen, Dial: l.p.dial})
	if err == nil {
		l.port = port
		port.HandleJoining(l.joining)
		port.SetKeys(boxlink.Keys{Only: true})
		err = port.Listener().Open()
	}
	if err != nil {
		l.n.w.failf("box %d lets nobody join: %v", l.p.nodeID.id, err)
		return
	}
	port.Start()
}

// losePower has nodes lose power, or be killed, while they found a cluster.
func (w *world) losePower() {
	for range w.rand().IntN(2 * len(w.ids)) {
		w.sched.After(time.Duration(w.rand().Int64N(int64(powerSpan))), "power", func() {
			b := w.nodes[w.ids[w.rand().IntN(len(w.ids))]]
			reported := w.rand().IntN(2) == 0
			b.endBootstrap(reported)
			b.crash(powercut.Tail{}, powercut.Damage{}, reported)
			w.restart(b)
		})
	}
}

// Nodes that know a secret and their number, and nothing else, found one cluster while connections
// fail and nodes lose power. Then clients use it, under all other faults.
func TestFounding(t *testing.T) {
	eachSeed(t, config{founds: true}, func(w *world, total map[string]int) {
		total["seconds to found"] += int(w.founded.Seconds())
		total["slowest"] = max(total["slowest"], int(w.founded.Seconds()))
		total["operations"] += len(w.record.History().Ops)
	})
}
