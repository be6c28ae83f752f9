package transform

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/engine/base/feature"
	"cairn/engine/base/limits"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/records"
	"cairn/engine/services/connectors/transform/child"
	"cairn/platform/clock"
)

// Host gives out Kafka clients that act as a principal.
type Host = *host.Host

// Deps are the dependencies of a Node.
type Deps struct {
	Host  Host
	Users *auth.Users
	Clock clock.Clock
	// Dial connects a preview to inference servers.
	Dial outbound.DialFunc
	// Children gets its Bytes from the limits.
	Children child.Launcher
	// Catalog returns the cluster's metadata. It is nil if this node does not serve Kafka.
	Catalog func() *catalog.Snapshot
	Schemas records.SchemaRegistry
	// Mirrored reports whether a link copies the schemas from another cluster.
	Mirrored func() bool
	// Require is service.Env.Require.
	Require func(feature.Feature, feature.OfflinePolicy) error
}

// Node is what the transforms of one node share. It holds no resources, and is safe for concurrent use.
type Node struct {
	limits limits.Transform
	deps   Deps
	// helpers limits the children that serve requests, and uploads the models' files in memory.
	helpers, uploads pool
	changing         chan struct{} // has a value during the change of a model

	mu      sync.Mutex // protects running; nothing is called while it is held
	running map[*status]slot
}

// NewNode returns the transforms' part of a node.
func NewNode(l limits.Transform, deps Deps) *Node {
	deps.Children.Bytes = l.ChildBytes
	return &Node{limits: l, deps: deps, helpers: newPool(l.HelpersMax), uploads: newPool(l.UploadsMax), changing: make(chan struct{}, 1)}
}

// WriteMetrics writes the metrics of the running transforms in the Prometheus text format.
func (n *Node) WriteMetrics(w io.Writer) {
	n.mu.Lock()
	running := slices.Collect(maps.Keys(n.running))
	n.mu.Unlock()
	written := map[string]bool{} // a task that is stopping can overlap with its successor
	for _, s := range running {
		if !written[s.name] {
			written[s.name] = true
			s.writeMetrics(w)
		}
	}
}

// withHelper calls f with a child that ends when f returns.
func (n *Node) withHelper(ctx context.Context, c *Caller, f func(*child.Process) error) error {
	release, err := n.helpers.acquire(ctx, c)
	if err != nil {
		return err
	}
	defer release()
	return busyIfShort(n.deps.Children.Serve(ctx, f))
}

// busyIfShort makes a shortage of memory match host.ErrBusy.
func busyIfShort(err error) error {
	if child.IsShortage(err) {
		return marked{err, host.ErrBusy}
	}
	return err
}

// opener opens Kafka clients with full access.
type opener = func(...kgo.Opt) (*kgo.Client, error)

// owner returns an opener for a request. Its clients are closed by end.
func (n *Node) owner(ctx context.Context) (open opener, end func(), err error) {
	lease, err := n.deps.Host.Begin(ctx, host.Request{Principal: policy.Principal{Owner: true}, Protocol: host.Kafka, Unlimited: true})
	if err != nil {
		return nil, nil, err
	}
	return lease.Kafka, lease.End, nil
}

// isFault reports whether an error of a child is the fault of the steps or of a model.
func isFault(err error) bool {
	_, refused := errors.AsType[child.Refusal](err)
	crash, crashed := errors.AsType[*child.Crash](err)
	return refused || crashed && !crash.Killed
}
