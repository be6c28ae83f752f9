package services_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/api"
	"cairn/engine/auth/policy"
	"cairn/engine/node"
	"cairn/engine/node/nodetest"
	"cairn/platform/httpupgrade"
	"cairn/platform/unixsocket"
)

// timeout is how long a test waits for something that must happen, even on an overloaded machine.
const timeout = nodetest.Timeout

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
	t        *testing.T
	machines *nodetest.Cluster
}

// shared holds the clusters that outlive a test.
var shared struct {
	sync.Mutex
	byName map[string]*nodetest.Cluster
}

func TestMain(m *testing.M) {
	code := m.Run()
	for _, c := range shared.byName {
		c.Close()
	}
	os.Exit(code)
}

// openCluster returns a shared standalone node without users. Tests must not create users on it.
func openCluster(t *testing.T) *cluster {
	return sharedCluster(t, "open", clusterOptions{Configure: func(_ int, cfg *node.Config, _ *node.Deps) { cfg.Anonymous = policy.Protocols }})
}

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
		shared.byName = map[string]*nodetest.Cluster{}
	}
	c := stoppedCluster(t, o)
	shared.byName[name] = c.machines
	c.start(o)
	return c
}

// newCluster starts nodes that stop at the end of the test.
func newCluster(t *testing.T, o clusterOptions) *cluster {
	t.Helper()
	c := stoppedCluster(t, o)
	t.Cleanup(c.machines.Close)
	c.start(o)
	return c
}

func stoppedCluster(t *testing.T, o clusterOptions) *cluster {
	dir := must(os.MkdirTemp("", "api"))(t) // short enough for the path of a Unix socket
	return &cluster{t, nodetest.New(t, dir, o.Nodes, func(id int, cfg *node.Config, deps *node.Deps) {
		maps.Copy(cfg.Kafka.Settings, o.Settings)
		deps.Socket = func() (net.Listener, error) { return unixsocket.Listen(unixsocket.Path(cfg.Data)) }
		if o.Configure != nil {
			o.Configure(id, cfg, deps)
		}
	})}
}

func (c *cluster) start(o clusterOptions) {
	c.t.Helper()
	c.machines.Start(c.t)
	if o.Users {
		for name, role := range map[string]string{"admin": "admin", "viewer": "viewer", "alice": "", "bob": ""} {
			c.createUser(name, role, name != "bob")
		}
	}
}

// createUser creates a user, and waits until every node knows it.
func (c *cluster) createUser(name, role string, zookeeper bool) {
	c.t.Helper()
	c.owner().do("POST", "/users", api.UserCreation{Name: name, Password: password, Role: role, ZooKeeper: zookeeper}).want(201)
	for _, id := range c.machines.IDs() {
		eventually(c.t, "every node knows the user", func() bool {
			return strings.Contains(string(c.owner().on(id).do("GET", "/users?limit=1000", nil).Body), strconv.Quote(name))
		})
	}
}

func (c *cluster) data(id int) string { return c.machines.Data(id) }

func (c *cluster) node(id int) *node.Node { return c.machines.Node(id) }

// stop stops a node for good.
func (c *cluster) stop(id int) {
	c.t.Helper()
	c.machines.Stop(c.t, id)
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
		return httpupgrade.Request(conn, "kafka", api.LocalKafkaPath+"0", timeout)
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
	nodetest.Eventually(t, what, done)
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
