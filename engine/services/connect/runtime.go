package connect

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"cairn/engine/base/limits"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/holder"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/remotekafka"
	"cairn/engine/services/connect/governor"
	"cairn/engine/services/connect/ledger"
	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
	"cairn/platform/admission"
	"cairn/platform/clock"
)

// Config configures a Runtime.
type Config struct {
	NodeID int32
	Limits limits.Connect
	// Memory admits the tasks, and is closed with the runtime. It is nil if memory is not measured.
	Memory *governor.Governor
	// Types returns the connector types. It is called when a type is first needed.
	Types func() []*task.Type
	// Files has the settings of the connectors in cairn.toml, by name. CheckFiles has accepted them.
	Files map[string]map[string]string
}

// Deps are the dependencies of a Runtime.
type Deps struct {
	Ensemble *ensemble.Ensemble
	Clock    clock.Clock
	Log      *slog.Logger
	// Dial connects to systems outside the cluster.
	Dial outbound.DialFunc
	// ClockSynchronised reports whether the wall clock is reliable.
	ClockSynchronised func() bool
	// Ready is closed when the node has started.
	Ready           <-chan struct{}
	NodeCertificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	Logins          *admission.Budget
	Spool           *task.Spool
	Schemas         task.Schemas
	Centre          func() task.Centre
	// Kafka is nil if this node does not serve Kafka. It then neither runs nor manages connectors.
	Kafka *Kafka
	// DialPeer connects to ServePeer on another node. It is nil on a standalone node.
	DialPeer func(node uint64) (net.Conn, error)
}

// Kafka gives access to the cluster's brokers.
type Kafka struct {
	Catalog func() *catalog.Snapshot
	Holds   *holder.Holds
	// Serve serves a connection to this node's broker with full access. Dial opens such a connection
	// to another node, and is nil on a standalone node.
	Serve func(net.Conn)
	Dial  func(node uint64) (net.Conn, error)
}

// Runtime runs and manages connectors. It is safe for concurrent use.
type Runtime struct {
	cfg   Config
	deps  Deps
	store *metastore.Store
	types func() []*task.Type
	// latest is the last snapshot that was loaded. It serves while there is no quorum.
	latest atomic.Pointer[snapshot]

	ctx         context.Context // canceled by Close
	cancel      context.CancelFunc
	unsubscribe func()
	fleet       atomic.Pointer[map[string]string] // the settings of [fleet]
	changed     chan struct{}                     // holds a value if the worker has something new to look at
	running     sync.WaitGroup
	ages        ledger.Ages[entryVersion] // of the open incidents; used only by the worker
	moving      sync.Mutex                // held during a move, so that the next one sees its result

	mu      sync.Mutex // protects the fields below; only a runner's lock is taken while it is held
	working bool       // the worker goroutine runs
	tasks   map[string]*localTask
	// unpublished says why a connector of cairn.toml is not in the tree, by name.
	unpublished map[string]string
}

// Open returns a runtime. Its worker starts when the cluster or cairn.toml has a connector.
func Open(cfg Config, deps Deps) *Runtime {
	r := &Runtime{cfg: cfg, deps: deps, store: metastore.New(deps.Ensemble), types: sync.OnceValue(cfg.Types), changed: make(chan struct{}, 1)}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	if deps.Kafka == nil {
		return r
	}
	_, _ = deps.Ensemble.Subscribe(remotekafka.FleetPath, r.followFleet)                // as below
	r.unsubscribe, _ = deps.Ensemble.Subscribe(stored.Cluster, func(b ensemble.Batch) { // fails only if the ensemble has stopped
		hasChildren := func(p string) bool {
			_, stat, _ := b.Tree.Peek(p)
			return stat.NumChildren > 0
		}
		r.wake(len(cfg.Files) > 0 || hasChildren(stored.Definitions) || hasChildren(stored.States) || hasChildren(stored.Restored))
	})
	return r
}

// wake makes the worker look at the tree again. If start is true, it starts the worker if necessary.
func (r *Runtime) wake(start bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	select {
	case r.changed <- struct{}{}:
	default:
	}
	if start && !r.working && r.ctx.Err() == nil {
		r.working = true
		r.running.Go(r.work)
	}
}

// Close stops this node's tasks, and lets other nodes take them over at once.
func (r *Runtime) Close() {
	r.mu.Lock()
	r.cancel() // under the lock, so that wake starts no worker afterwards
	r.mu.Unlock()
	if r.unsubscribe != nil {
		r.unsubscribe()
	}
	r.running.Wait()
	r.cfg.Memory.Close()
}

// Types returns the connector types. The caller must not modify them.
func (r *Runtime) Types() []*task.Type { return r.types() }

func (r *Runtime) typeOf(name string) *task.Type { return findType(r.types(), name) }

func findType(types []*task.Type, name string) *task.Type {
	if i := slices.IndexFunc(types, func(t *task.Type) bool { return t.Name == name }); i >= 0 {
		return types[i]
	}
	return nil
}

func createOp(path string, data []byte) jute.Op {
	return jute.Op{Type: jute.OpCreate2, Path: path, Data: data, ACL: metastore.OpenACL}
}

func setOp(path string, data []byte, version int32) jute.Op {
	return jute.Op{Type: jute.OpSetData, Path: path, Data: data, Version: version}
}

func deleteOp(path string) jute.Op { return jute.Op{Type: jute.OpDelete, Path: path, Version: -1} }
