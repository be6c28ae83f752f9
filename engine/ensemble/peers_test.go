package ensemble

import (
	"errors"
	"fmt"
	"maps"
	"testing"
	"testing/cryptotest"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/znode"
	"cairn/platform/mailbox"
)

// network delivers messages between nodes under one scheduler, in the order of each pair, and loses
// some.
type network struct {
	kept map[uint64]chan struct{} // Deps.UpdateKept of each node

	s      *mailbox.Scheduler
	nodes  map[uint64]*node
	voters []uint64
	limits limits.ZooKeeper
	loss   int             // of a hundred
	cut    map[uint64]bool // nodes that are not reached
	mute   uint64          // a node that only urgent messages and snapshots reach
	// talks is a node of which others hear what is urgent, and promises, and nothing else.
	talks uint64
	deaf  map[[2]uint64]bool // from and to: what is sent on this way is lost
	lines map[[2]uint64][][]byte
	// loses, if any, says which messages are lost; the sender is told.
	loses func(from, to uint64, message []byte) bool
	// received, if any, is called when a message arrives.
	received func(from, to uint64, message []byte)
	slowBulk time.Duration // for which what is not urgent is on its way
	// late, if any, is how long a message is on its way, behind those before it.
	late    func() time.Duration
	arrival map[[2]uint64]time.Duration // of the last message of each line that was late
	// configure, if any, has the last word about a node's Config.
	configure func(*Config)
	// rack and paused, if any, are every node's.
	rack     func(*znode.Tree, int64) (string, bool)
	paused   func(*znode.Tree) bool
	slowDisk map[uint64]time.Duration
	// processes are the nodes', which can be held still.
	processes map[uint64]*mailbox.Group
	slowTree  time.Duration // how long a snapshot is written
	requests  bool          // nodes ask the others before they begin
	opened    uint64        // nodes that were, with asks
	salt      uint64        // tells what is drawn from what another network draws
	slow      bool          // answers are kept
	responses []func()
	// snapshots counts those that were brought to a node; with hold set none is.
	hold      bool
	snapshots int
	// arrived, if any, is called when a snapshot was brought to a node.
	arrived func(to uint64)
	// names are the ensembles that nodes belong to, and met the pairs that are connected.
	names map[uint64]string
	met   map[[2]uint64]bool
	// places are where each node was told last that the servers are.
	places map[uint64]quorum.Config
}

// meets tells whether two nodes are connected, or connects them, as Deps.Named asks for.
func (n *network) meets(a, b uint64) bool {
	pair := [2]uint64{min(a, b), max(a, b)}
	same := n.names[a] == n.names[b]
	n.met[pair] = same || n.met[pair] && (n.names[a] == "" || n.names[b] == "")
	return n.met[pair]
}

func newNetwork(s *mailbox.Scheduler, voters ...uint64) *network {
	return &network{s: s, nodes: map[uint64]*node{}, voters: voters, cut: map[uint64]bool{}, deaf: map[[2]uint64]bool{}, lines: map[[2]uint64][][]byte{}, arrival: map[[2]uint64]time.Duration{},
		names: map[uint64]string{}, met: map[[2]uint64]bool{}, places: map[uint64]quorum.Config{},
		processes: map[uint64]*mailbox.Group{}}
}

// port is one node's Transport.
type port struct {
	net  *network
	from uint64
}

func (p port) Send(to uint64, message []byte, urgent bool) {
	n := p.net
	if p.from == n.talks && !urgent && message[0] != framePromises {
		return
	}
	if to == n.mute && !urgent || n.cut[p.from] || n.cut[to] || n.deaf[[2]uint64{p.from, to}] || n.s.Rand().IntN(100) < n.loss {
		return
	}
	if n.loses != nil && n.loses(p.from, to, message) {
		n.s.Spawn("lost", func() {}, func() { n.nodes[p.from].Unreachable(to) })
		return
	}
	if n.slowBulk > 0 && !urgent {
		n.s.After(n.slowBulk, "slow message", func() { n.arrive(p.from, to, message) })
		return
	}
	line := [2]uint64{p.from, to}
	if n.late != nil {
		at := max(n.arrival[line], n.s.Clock().Now().Mono+n.late())
		n.arrival[line] = at
		n.s.After(at-n.s.Clock().Now().Mono, "late message", func() { n.arrive(p.from, to, message) })
		return
	}
	n.lines[line] = append(n.lines[line], message)
	n.s.Spawn("message", func() {}, func() {
		message := n.lines[line][0]
		n.lines[line] = n.lines[line][1:]
		n.arrive(p.from, to, message)
	})
}

func (n *network) arrive(from, to uint64, message []byte) {
	if b := n.nodes[to]; b != nil && !n.cut[to] && n.meets(from, to) {
		if n.received != nil {
			n.received(from, to, message)
		}
		if err := b.Receive(from, message); err != nil && !errors.Is(err, ErrFull) && !errors.Is(err, ErrClosed) && !errors.Is(err, ErrFailed) {
			b.t.Errorf("box %d: %v", to, err)
		}
	}
}

func (p port) SendSnapshot(to uint64, index uint64, message []byte) {
	n := p.net
	n.s.Spawn("snapshot", func() {}, func() {
		from, b := n.nodes[p.from], n.nodes[to]
		ok := false
		if !n.cut[p.from] && !n.cut[to] && b != nil && !n.hold && n.meets(p.from, to) {
			ok = from.carry(b, index, message)
		}
		if ok {
			n.snapshots++
			if n.arrived != nil {
				n.arrived(to)
			}
		}
		from.SnapshotSent(to, ok)
	})
}

// carry brings a snapshot's file to another node.
func (b *node) carry(to *node, index uint64, message []byte) bool {
	src, err := b.OpenSnapshot(index)
	if err != nil {
		if !errors.Is(err, raftlog.ErrCorrupt) {
			b.t.Error(err)
		}
		return false
	}
	defer src.Close()
	if err := to.ReceiveSnapshot(b.cfg.NodeID, message, src.Size, src); err != nil {
		if !errors.Is(err, errUnwanted) {
			b.t.Error(err)
		}
		return false
	}
	return true
}

// Three nodes elect a leader, replicate, lose it, elect another and agree; what was acknowledged
// stays.
func TestThreeVotersAgree(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 7)
	s := scheduler(21)
	net := newNetwork(s, 1, 2, 3)
	net.loss = 3
	for id := uint64(1); id <= 3; id++ {
		net.nodes[id] = net.open(t, id, tempDir(t))
	}
	acked := map[string]bool{}
	for round := range 4 {
		leader := net.leader(t)
		for n := range 30 {
			path := fmt.Sprintf("/r%d-%d", round, n)
			leader.Propose(Write{Entry: op(0, create(path, "", jute.Persistent))}, func(out Applied, err error) {
				switch {
				case err == nil && out.Err == jute.OK:
					acked[path] = true
				case err != nil && !errors.Is(err, ErrUncertain) && !errors.Is(err, ErrNotLeader) && !errors.Is(err, ErrNoQuorum):
					t.Errorf("%s: %v", path, err)
				}
			})
		}
		s.RunFor(200 * time.Millisecond)
		if len(acked) < 20*(round+1) {
			t.Fatalf("round %d: %d writes were acknowledged", round, len(acked))
		}
		// The leader is cut off: it must stop serving, and the others go on.
		clear(net.cut)
		net.cut[leader.cfg.NodeID] = true
		if !s.RunUntil(20*time.Second, func() bool { return !leader.Serving() }) {
			t.Fatalf("round %d: a leader without a quorum serves on", round)
		}
	}
	clear(net.cut)
	net.loss = 0
	net.leader(t)
	s.RunFor(5 * time.Second)
	var digests []uint64
	for id := uint64(1); id <= 3; id++ {
		b := net.nodes[id]
		if !b.Serving() {
			t.Fatalf("box %d does not serve: %+v", id, b.Status())
		}
		for path := range acked {
			if _, _, ok := b.get(path); !ok {
				t.Errorf("box %d has not %s", id, path)
			}
		}
		_ = b.View(func(tr *znode.Tree, _ *Watches) { digests = append(digests, tr.Digest()) })
	}
	if digests[0] != digests[1] || digests[1] != digests[2] {
		t.Fatalf("digests %x", digests)
	}
	for id := uint64(1); id <= 3; id++ {
		net.nodes[id].close()
	}
}

// runtime is a node's: its disk takes as long as slowDisk says.
func (n *network) runtime(id uint64) mailbox.Runtime {
	g := n.s.Group(n.s.Clock())
	n.processes[id] = g
	g.Delay = func(name string) time.Duration {
		switch name {
		case "flush":
			return n.slowDisk[id]
		case "snapshot":
			return n.slowTree
		}
		return 0
	}
	return g
}

func (n *network) open(t *testing.T, id uint64, dir string) *node {
	cfg := Config{Dir: dir, NodeID: id, Voters: n.voters, Limits: n.limits}
	deps := Deps{Runtime: n.runtime(id), Random: seeded(id), Transport: port{n, id}, Rack: n.rack, Paused: n.paused, UpdateKept: n.kept[id]}
	if n.requests {
		n.opened++
		deps.Random = seeded(id + 100*n.opened + n.salt<<16) // each directory has a name of its own
		deps.Request = port{n, id}.request
		deps.Named = func(ensemble string) { n.names[id] = ensemble }
		deps.Peers = func(c quorum.Config, _ bool) { n.places[id] = c }
		delete(n.names, id)
		maps.DeleteFunc(n.met, func(pair [2]uint64, _ bool) bool { return pair[0] == id || pair[1] == id })
		for _, voter := range n.voters {
			cfg.Servers.Servers = append(cfg.Servers.Servers, serverLine(voter))
		}
	}
	if n.configure != nil {
		n.configure(&cfg)
	}
	return openDeps(t, cfg, deps)
}

// leader waits for a node that leads and is reached.
func (n *network) leader(t *testing.T) *node {
	t.Helper()
	var found *node
	ok := n.s.RunUntil(30*time.Second, func() bool {
		for id := uint64(1); id <= 3; id++ {
			if b := n.nodes[id]; !n.cut[id] && b.Serving() && b.Status().Role == "leader" {
				found = b
				return true
			}
		}
		return false
	})
	if !ok {
		t.Fatalf("no leader: %+v, %+v, %+v", n.nodes[1].Status(), n.nodes[2].Status(), n.nodes[3].Status())
	}
	return found
}
