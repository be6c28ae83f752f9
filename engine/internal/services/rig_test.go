package services_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/broker"
	"cairn/engine/console"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/formation"
	"cairn/engine/limits"
	"cairn/engine/link"
	"cairn/engine/node"
	"cairn/platform/clock"
	"cairn/platform/loopback"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/unixsocket"
	"cairn/platform/vfs"
)

// patience is how long a test waits for something that must happen, even on an overloaded machine.
const patience = 2 * time.Minute

// password is the password of every user that the rig creates.
const password = "correct horse"

// authorizer is the setting that enforces ACLs.
var authorizer = map[string]string{"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}

type clusterOptions struct {
	// Nodes is the number of nodes; 0 means one standalone node.
	Nodes int
	// Settings are added to every broker's settings.
	Settings map[string]string
	// Users creates admin, viewer, alice and bob. The last two have no role, and only alice may log in to
	// ZooKeeper.
	Users bool
	// Configure, if not nil, may change a node before it starts.
	Configure func(id int, cfg *node.Config, deps *node.Deps)
}

// cluster is a test's view of running nodes. The nodes may be shared with other tests.
type cluster struct {
	t *testing.T
	*machines
}

type machines struct {
	dir      string
	reserved sync.Map // address → the net.Listener that holds it

	mu    sync.Mutex
	nodes map[int]*node.Node
}

// shared holds the clusters that outlive a test.
var shared struct {
	sync.Mutex
	byName map[string]*machines
}

func TestMain(m *testing.M) {
	code := m.Run()
	for _, c := range shared.byName {
		c.close()
	}
	os.Exit(code)
}

// openCluster returns a shared standalone node without users. Tests must not create users on it.
func openCluster(t *testing.T) *cluster { return sharedCluster(t, "open", clusterOptions{}) }

// securedCluster returns a shared standalone node that has users and denies what no ACL allows.
func securedCluster(t *testing.T) *cluster {
	return sharedCluster(t, "secured", clusterOptions{Settings: authorizer, Users: true})
}

func sharedCluster(t *testing.T, name string, o clusterOptions) *cluster {
	t.Helper()
	shared.Lock()
	defer shared.Unlock()
	if m := shared.byName[name]; m != nil {
		return &cluster{t, m}
	}
	if shared.byName == nil {
		shared.byName = map[string]*machines{}
	}
	c := &cluster{t, &machines{nodes: map[int]*node.Node{}}}
	shared.byName[name] = c.machines
	c.start(o)
	return c
}

// newCluster starts nodes that stop at the end of the test.
func newCluster(t *testing.T, o clusterOptions) *cluster {
	t.Helper()
	c := &cluster{t, &machines{nodes: map[int]*node.Node{}}}
	t.Cleanup(c.close)
	c.start(o)
	return c
}

func (c *cluster) start(o clusterOptions) {
	c.t.Helper()
	c.dir = must(os.MkdirTemp("", "api"))(c.t) // short enough for the path of a Unix socket
	ensembles := c.ensembles(o.Nodes)
	for id := 1; id <= max(o.Nodes, 1); id++ {
		cfg, deps := c.configure(id, o.Settings)
		cfg.Ensemble = ensembles[id]
		if o.Configure != nil {
			o.Configure(id, &cfg, &deps)
		}
		c.nodes[id] = must(node.Open(cfg, deps))(c.t)
	}
	for id, n := range c.nodes {
		select {
		case <-n.Ready():
		case <-time.After(patience):
			c.t.Fatalf("node %d is not ready after %v", id, patience)
		}
	}
	for _, n := range c.nodes {
		if catalog := n.Rooms(c.t).Catalog; catalog != nil {
			eventually(c.t, "all brokers are registered", func() bool { return catalog().BrokerCount() == len(c.nodes) })
		}
	}
	if o.Users {
		for name, role := range map[string]string{"admin": "admin", "viewer": "viewer", "alice": "", "bob": ""} {
			c.createUser(name, role, name != "bob")
		}
	}
}

// createUser creates a user, and waits until every node knows it.
func (c *cluster) createUser(name, role string, zookeeper bool) {
	c.t.Helper()
	c.owner().released("POST", "/users/create", node.UserChange{Name: name, Password: password, Role: role, ZooKeeper: zookeeper}).want(200)
	for id := range c.nodes {
		eventually(c.t, "every node knows the user", func() bool {
			return strings.Contains(string(c.owner().on(id).released("POST", "/users", "{}").Body), strconv.Quote(name))
		})
	}
}

func (c *cluster) ensembles(nodes int) map[int]*formation.Ensemble {
	if nodes <= 1 {
		return nil
	}
	addresses := map[uint64]string{}
	var voters []uint64
	var servers quorum.Config
	for id := uint64(1); id <= uint64(nodes); id++ {
		l := must(loopback.Listen())(c.t)
		c.reserved.Store(l.Addr().String(), l)
		addresses[id], voters = l.Addr().String(), append(voters, id)
		servers.Servers = append(servers.Servers, quorum.Server{ID: int64(id), Host: "127.0.0.1", PeerPort: l.Addr().(*net.TCPAddr).Port, ElectionPort: int(id)})
	}
	all := map[int]*formation.Ensemble{}
	for id, address := range addresses {
		e := &formation.Ensemble{Box: id, Voters: voters, Listen: address, Peers: link.Peers{}, Cluster: "test", Servers: servers}
		for other, address := range addresses {
			if other != id {
				e.Peers[other] = []string{address}
			}
		}
		all[int(id)] = e
	}
	return all
}

func (c *cluster) configure(id int, extra map[string]string) (node.Config, node.Deps) {
	const anyPort = "127.0.0.1:0"
	settings := map[string]string{"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2"}
	maps.Copy(settings, extra)
	cfg := node.Config{
		Version: "test", Data: c.data(id), HTTP: anyPort, CPUs: 2, Limits: limits.Derive(256 << 20), ClockTrusted: true,
		Kafka: &broker.Asked{Listen: anyPort, Settings: settings}, ZooKeeper: &node.ZooKeeper{Listen: anyPort},
	}
	now := clock.System()
	deps := node.Deps{
		Runtime: mailbox.NewThreads(now), Clock: now, FS: vfs.OS(), Observer: observe.Discard(), Random: rand.Reader,
		Listen: c.listen, Dial: new(net.Dialer).DialContext,
		Socket: func() (net.Listener, error) { return unixsocket.Listen(unixsocket.Path(cfg.Data)) },
	}
	if os.Getenv("CAIRN_TEST_LOG") != "" {
		deps.Observer = observe.New(slog.New(slog.NewTextHandler(os.Stderr, nil)).With("node", id))
	}
	return cfg, deps
}

func (m *machines) data(id int) string { return filepath.Join(m.dir, strconv.Itoa(id)) }

func (m *machines) listen(network, address string) (net.Listener, error) {
	if l, ok := m.reserved.LoadAndDelete(address); ok {
		return l.(net.Listener), nil
	}
	return net.Listen(network, address)
}

func (m *machines) node(id int) *node.Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.nodes[id]
}

// stop stops a node for good.
func (c *cluster) stop(id int) {
	c.t.Helper()
	n := c.node(id)
	c.mu.Lock()
	delete(c.nodes, id)
	c.mu.Unlock()
	if err := n.Close(); err != nil {
		c.t.Error(err)
	}
}

func (m *machines) close() {
	var stopping sync.WaitGroup
	for _, n := range m.nodes {
		stopping.Go(func() { _ = n.Close() })
	}
	stopping.Wait()
	_ = os.RemoveAll(m.dir)
}

// kafka returns a client with full access. It connects through the nodes' Unix sockets.
func (c *cluster) kafka(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		var id int
		if _, err := fmt.Sscanf(address, "node-%d:1", &id); err != nil {
			return nil, err
		}
		conn, err := unixsocket.Dial(ctx, unixsocket.Path(c.data(id)))
		if err != nil {
			return nil, err
		}
		return console.Speak(conn, "kafka", node.LocalKafka+"0", patience)
	}
	client := must(kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers("node-1:1"), kgo.Dialer(dial), kgo.MetadataMinAge(20 * time.Millisecond)}, opts...)...))(c.t)
	c.t.Cleanup(client.Close)
	return client
}

// allow lets a user do everything with a topic, when connecting from the given host or "*".
func (c *cluster) allow(user, host, topic string) {
	c.t.Helper()
	request := kmsg.NewPtrCreateACLsRequest()
	request.Creations = []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:" + user, Host: host, Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}
	if response := must(request.RequestWith(c.t.Context(), c.kafka()))(c.t); response.Results[0].ErrorCode != 0 {
		c.t.Fatalf("create an ACL: %+v", response.Results[0])
	}
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for began := time.Now(); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > patience {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// must turns a call's error into a test failure: must(f())(t).
func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("too slow for -short")
	}
}
