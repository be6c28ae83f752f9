// Package connecttest runs connectors on real nodes inside a test's process. It is for tests only. A
// connector type must use it from an external test package, because the node imports every type.
package connecttest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/broker"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/formation"
	"cairn/engine/internal/services/connect"
	"cairn/engine/internal/services/connect/connectors"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/limits"
	"cairn/engine/link"
	"cairn/engine/node"
	"cairn/platform/clock"
	"cairn/platform/loopback"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/vfs"
)

// Patience is how long a test waits for something that must happen, even on an overloaded machine.
const Patience = 2 * time.Minute

// Options configure a Cluster.
type Options struct {
	// Nodes is the number of nodes; 0 means one standalone node.
	Nodes int
	// Types are available in addition to the built-in ones.
	Types []*task.Type
	// Configure, if not nil, may change a node before each of its starts. The connectors of its
	// cairn.toml are cfg.Connectors, with the type in task.TypeSetting.
	Configure func(id int, cfg *node.Config, deps *node.Deps)
}

// Cluster is a set of nodes, numbered from 1, that stop at the end of the test. Set CAIRN_TEST_LOG to
// see their logs.
type Cluster struct {
	t       testing.TB
	options Options
	dir     string
	peers   map[uint64]string
	// reserved holds the listener of each address in peers until its node takes it.
	reserved sync.Map

	mu       sync.Mutex // protects the fields below
	nodes    map[int]*node.Node
	runtimes map[int]*connect.Runtime
	isolated map[int]bool
	links    []nodeConn
	log      strings.Builder
}

// nodeConn is a connection between two nodes.
type nodeConn struct {
	net.Conn
	from, to int
}

// Start starts a cluster and waits until it is ready.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	c := &Cluster{
		t: t, options: o, dir: t.TempDir(), peers: map[uint64]string{},
		nodes: map[int]*node.Node{}, runtimes: map[int]*connect.Runtime{}, isolated: map[int]bool{},
	}
	t.Cleanup(c.close)
	var ids []int
	for id := 1; id <= max(o.Nodes, 1); id++ {
		if ids = append(ids, id); o.Nodes > 1 {
			l, err := loopback.Listen()
			c.check(err)
			c.peers[uint64(id)] = l.Addr().String()
			c.reserved.Store(l.Addr().String(), l)
		}
	}
	c.Open(ids...)
	for _, id := range ids {
		Eventually(t, "all brokers are registered", func() bool { return c.Node(id).Rooms(t).Catalog().BrokerCount() == len(ids) })
	}
	return c
}

// Open starts stopped nodes with their data, and waits until they are ready.
func (c *Cluster) Open(ids ...int) {
	c.t.Helper()
	for _, id := range ids {
		n, err := node.Open(c.configure(id))
		c.check(err)
		c.mu.Lock()
		c.nodes[id] = n
		c.mu.Unlock()
	}
	for _, id := range ids {
		select {
		case <-c.Node(id).Ready():
		case <-time.After(Patience):
			c.t.Fatalf("node %d is not ready after %v", id, Patience)
		}
	}
}

func (c *Cluster) configure(id int) (node.Config, node.Deps) {
	const anyPort = "127.0.0.1:0"
	settings := map[string]string{"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2"}
	cfg := node.Config{
		Version: "test", Data: filepath.Join(c.dir, strconv.Itoa(id)), HTTP: anyPort, CPUs: 2, Limits: limits.Derive(256 << 20), ClockTrusted: true,
		Kafka: &broker.Asked{Listen: anyPort, Settings: settings}, ZooKeeper: &node.ZooKeeper{Listen: anyPort}, Ensemble: c.ensemble(uint64(id)),
	}
	now := clock.System()
	deps := node.Deps{
		Runtime: mailbox.NewThreads(now), Clock: now, FS: vfs.OS(), Random: rand.Reader, Listen: c.listen,
		Observer: observe.New(slog.New(slog.NewTextHandler(logWriter{c}, nil)).With("node", id)),
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			return c.dial(ctx, id, network, address)
		},
	}
	if c.options.Configure != nil {
		c.options.Configure(id, &cfg, &deps)
	}
	return cfg.With(c.t, node.Adjust{Connect: &connectors.Hook{
		Configure: func(cfg *connect.Config) {
			builtin := cfg.Types
			cfg.Types = func() []*task.Type { return append(builtin(), c.options.Types...) }
		},
		Opened: func(r *connect.Runtime) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.runtimes[id] = r
		},
	}}), deps
}

func (c *Cluster) ensemble(id uint64) *formation.Ensemble {
	if len(c.peers) == 0 {
		return nil
	}
	e := &formation.Ensemble{Box: id, Listen: c.peers[id], Peers: link.Peers{}, Cluster: "test"}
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

// Stop shuts a node down.
func (c *Cluster) Stop(id int) {
	c.t.Helper()
	c.mu.Lock()
	n := c.nodes[id]
	delete(c.nodes, id)
	c.mu.Unlock()
	c.check(n.Close())
}

func (c *Cluster) close() {
	var stopping sync.WaitGroup
	for _, n := range c.nodes {
		stopping.Go(func() { _ = n.Close() }) // the test is over
	}
	stopping.Wait()
}

// Node returns a running node.
func (c *Cluster) Node(id int) *node.Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[id]
}

// Runtime returns a node's connector runtime.
func (c *Cluster) Runtime(id int) *connect.Runtime {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.runtimes[id]
}

// Address returns the address of a node's listener: "kafka", "zookeeper" or "http".
func (c *Cluster) Address(id int, listener string) string {
	return c.Node(id).Addresses()[listener].String()
}

// Kafka returns a client of the cluster, which first connects to the given node.
func (c *Cluster) Kafka(id int, options ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(c.Address(id, "kafka")), kgo.MetadataMinAge(20 * time.Millisecond)}, options...)...)
	c.check(err)
	c.t.Cleanup(client.Close)
	return client
}

// Consume returns at least the first n records of a topic, through node 1.
func (c *Cluster) Consume(topic string, n int) (records []*kgo.Record) {
	c.t.Helper()
	client := c.Kafka(1, kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), Patience)
	defer cancel()
	for len(records) < n {
		if records = append(records, client.PollFetches(ctx).Records()...); ctx.Err() != nil {
			c.t.Fatalf("topic %s has %d records, want %d", topic, len(records), n)
		}
	}
	return records
}

// Create creates a connector through node 1.
func (c *Cluster) Create(name, typ string, settings map[string]string) {
	c.t.Helper()
	config := map[string]string{task.TypeSetting: typ}
	for key, value := range settings {
		config[key] = value
	}
	_, err := c.Runtime(1).Create(c.t.Context(), name, config, "")
	c.check(err)
}

// Await waits until a connector's status, as the given node reports it, satisfies a condition.
func (c *Cluster) Await(id int, name string, done func(connect.Status) bool) connect.Status {
	c.t.Helper()
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		status, err := c.Runtime(id).Status(c.t.Context(), name)
		if err == nil && done(status) {
			return status
		}
		if time.Since(began) > Patience {
			c.t.Fatalf("timed out waiting for connector %s; its status is %+v (error: %v)", name, status, err)
		}
	}
}

// In returns a condition for Await: the connector has tasks, and all of them are in the state.
func In(state connect.State) func(connect.Status) bool {
	return func(s connect.Status) bool {
		for _, t := range s.Tasks {
			if t.State != state {
				return false
			}
		}
		return len(s.Tasks) > 0
	}
}

// Log returns what the nodes have logged.
func (c *Cluster) Log() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.String()
}

type logWriter struct{ *Cluster }

func (w logWriter) Write(line []byte) (int, error) {
	if os.Getenv("CAIRN_TEST_LOG") != "" {
		fmt.Fprintf(os.Stderr, "%s", line)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.log.Write(line)
}

func (c *Cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// Eventually waits until a condition holds.
func Eventually(t testing.TB, what string, done func() bool) {
	t.Helper()
	for began := time.Now(); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > Patience {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}
