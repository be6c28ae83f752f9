// Package nodetest runs a cluster of real nodes inside a test's process. It is for tests only.
package nodetest

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/broker"
	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/link"
	"cairn/engine/node"
	"cairn/platform/clock"
	"cairn/platform/loopback"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/vfs"
)

// Timeout is how long a test waits for something that must happen, even on an overloaded machine.
const Timeout = 2 * time.Minute

// Cluster is a set of nodes, numbered from 1. It may outlive the test that has started it.
type Cluster struct {
	dir       string
	configure func(id int, cfg *node.Config, deps *node.Deps)
	peers     map[uint64]string // empty for a standalone node
	// reserved holds the listener of each address in peers until its node takes it.
	reserved sync.Map

	mu       sync.Mutex // protects the fields below
	nodes    map[int]*node.Node
	isolated map[int]bool
	links    []nodeConn
}

// nodeConn is a connection between two nodes.
type nodeConn struct {
	net.Conn
	from, to int
}

// New returns a stopped cluster with its data below dir. With fewer than two nodes, it has one
// standalone node. configure may change a node before each of its starts.
func New(t testing.TB, dir string, nodes int, configure func(id int, cfg *node.Config, deps *node.Deps)) *Cluster {
	t.Helper()
	c := &Cluster{dir: dir, configure: configure, peers: map[uint64]string{}, nodes: map[int]*node.Node{}, isolated: map[int]bool{}}
	for id := 1; nodes > 1 && id <= nodes; id++ {
		l, err := loopback.Listen()
		if err != nil {
			t.Fatal(err)
		}
		c.peers[uint64(id)] = l.Addr().String()
		c.reserved.Store(l.Addr().String(), l)
	}
	return c
}

// IDs returns the numbers of all nodes.
func (c *Cluster) IDs() (ids []int) {
	for i := range max(len(c.peers), 1) {
		ids = append(ids, i+1)
	}
	return ids
}

// Start opens all nodes, and waits until each broker knows the others.
func (c *Cluster) Start(t testing.TB) {
	t.Helper()
	ids := c.IDs()
	c.Open(t, ids...)
	for _, id := range ids {
		if catalog := c.Node(id).Components(t).Catalog; catalog != nil {
			Eventually(t, "all brokers are registered", func() bool { return catalog().BrokerCount() == len(ids) })
		}
	}
}

// Open starts stopped nodes with their data, and waits until they are ready.
func (c *Cluster) Open(t testing.TB, ids ...int) {
	t.Helper()
	for _, id := range ids {
		cfg, deps := c.Config(id)
		c.configure(id, &cfg, &deps)
		n, err := node.Open(cfg, deps)
		if err != nil {
			t.Fatal(err)
		}
		c.mu.Lock()
		c.nodes[id] = n
		c.mu.Unlock()
	}
	for _, id := range ids {
		select {
		case <-c.Node(id).Ready():
		case <-time.After(Timeout):
			t.Fatalf("node %d is not ready after %v", id, Timeout)
		}
	}
}

// Data returns a node's data directory.
func (c *Cluster) Data(id int) string { return filepath.Join(c.dir, strconv.Itoa(id)) }

// Config returns the defaults of a node. Set CAIRN_TEST_LOG to see its log.
func (c *Cluster) Config(id int) (node.Config, node.Deps) {
	const anyPort = "127.0.0.1:0"
	settings := map[string]string{"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2"}
	cfg := node.Config{
		Version: "test", Data: c.Data(id), HTTP: anyPort, CPUs: 2, Limits: limits.Derive(256 << 20), ClockTrusted: true,
		Kafka: &broker.OperatorSettings{Listen: anyPort, Settings: settings}, ZooKeeper: &node.ZooKeeper{Listen: anyPort}, Ensemble: c.ensemble(uint64(id)),
	}
	now := clock.System()
	deps := node.Deps{
		Runtime: mailbox.NewThreads(now), Clock: now, FS: vfs.OS(), Random: rand.Reader, Listen: c.listen,
		Observer: observe.Discard(),
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			return c.dial(ctx, id, network, address)
		},
	}
	if os.Getenv("CAIRN_TEST_LOG") != "" {
		deps.Observer = observe.New(slog.New(slog.NewTextHandler(os.Stderr, nil)).With("node", id))
	}
	return cfg, deps
}

func (c *Cluster) ensemble(id uint64) *formation.Ensemble {
	if len(c.peers) == 0 {
		return nil
	}
	e := &formation.Ensemble{NodeID: id, Listen: c.peers[id], Peers: link.Peers{}, Cluster: "test"}
	for other := uint64(1); other <= uint64(len(c.peers)); other++ {
		_, port, _ := net.SplitHostPort(c.peers[other])
		number, _ := strconv.Atoi(port)
		e.Voters = append(e.Voters, other)
		e.Servers.Servers = append(e.Servers.Servers, quorum.Server{ID: int64(other), Host: "127.0.0.1", PeerPort: number, ElectionPort: int(other)})
		if other != id {
			e.Peers[other] = []string{c.peers[other]}
		}
	}
	return e
}

func (c *Cluster) listen(network, address string) (net.Listener, error) {
	if l, ok := c.reserved.LoadAndDelete(address); ok {
		return l.(net.Listener), nil
	}
	return net.Listen(network, address)
}

func (c *Cluster) dial(ctx context.Context, from int, network, address string) (net.Conn, error) {
	if _, reserved := c.reserved.Load(address); reserved {
		return nil, errors.New("the node has not started yet") // its listener would never respond
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for to, peer := range c.peers {
		if peer != address {
			continue
		}
		if c.isolated[from] || c.isolated[int(to)] {
			return nil, errors.Join(errors.New("the test has isolated a node"), conn.Close())
		}
		c.links = append(c.links, nodeConn{conn, from, int(to)})
	}
	return conn, nil
}

// Isolate cuts a node off from the others, or connects it again.
func (c *Cluster) Isolate(id int, isolated bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isolated[id] = isolated
	for _, l := range c.links {
		if isolated && (l.from == id || l.to == id) {
			_ = l.Close() // most are closed already
		}
	}
}

// Node returns a running node.
func (c *Cluster) Node(id int) *node.Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[id]
}

// Stop shuts a node down.
func (c *Cluster) Stop(t testing.TB, id int) {
	t.Helper()
	c.mu.Lock()
	n := c.nodes[id]
	delete(c.nodes, id)
	c.mu.Unlock()
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
}

// Close stops all nodes, and removes their data.
func (c *Cluster) Close() {
	var stopping sync.WaitGroup
	for _, n := range c.nodes {
		stopping.Go(func() { _ = n.Close() }) // the test is over
	}
	stopping.Wait()
	_ = os.RemoveAll(c.dir)
}

// Eventually waits until a condition holds.
func Eventually(t testing.TB, what string, done func() bool) {
	t.Helper()
	for began := time.Now(); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > Timeout {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}
