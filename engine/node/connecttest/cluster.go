// Package connecttest runs connectors on real nodes inside a test's process. It is for tests only. A
// connector type must use it from an external test package, because the node imports every type.
// A type with few such tests has them in this folder, so that they share one test binary.
package connecttest

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/node"
	"cairn/engine/node/nodetest"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors"
	"cairn/platform/observe"
)

// Timeout is how long a test waits for something that must happen, even on an overloaded machine.
const Timeout = nodetest.Timeout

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
	*nodetest.Cluster
	t       testing.TB
	options Options

	mu       sync.Mutex // protects the fields below
	runtimes map[int]*connect.Runtime
	log      strings.Builder
}

// Start starts a cluster and waits until it is ready.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	c := &Cluster{t: t, options: o, runtimes: map[int]*connect.Runtime{}}
	c.Cluster = nodetest.New(t, t.TempDir(), o.Nodes, c.configure)
	t.Cleanup(c.Close)
	c.Start(t)
	return c
}

// Open starts stopped nodes with their data, and waits until they are ready.
func (c *Cluster) Open(ids ...int) {
	c.t.Helper()
	c.Cluster.Open(c.t, ids...)
}

func (c *Cluster) configure(id int, cfg *node.Config, deps *node.Deps) {
	deps.Observer = observe.New(slog.New(slog.NewTextHandler(logWriter{c}, nil)).With("node", id))
	if c.options.Configure != nil {
		c.options.Configure(id, cfg, deps)
	}
	*cfg = cfg.With(c.t, node.Adjust{Connect: &connectors.Hook{
		Configure: func(cfg *connect.Config) {
			builtin := cfg.Types
			cfg.Types = func() []*task.Type { return append(builtin(), c.options.Types...) }
		},
		Opened: func(r *connect.Runtime) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.runtimes[id] = r
		},
	}})
}

// Stop shuts a node down.
func (c *Cluster) Stop(id int) {
	c.t.Helper()
	c.Cluster.Stop(c.t, id)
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
	ctx, cancel := context.WithTimeout(c.t.Context(), Timeout)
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
		if time.Since(began) > Timeout {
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
	nodetest.Eventually(t, what, done)
}
