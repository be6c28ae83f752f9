package transform

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/access"
	"cairn/engine/internal/policy"
	"cairn/engine/internal/services/host"
	"cairn/engine/internal/services/transform/child"
	"cairn/engine/limits"
	"cairn/platform/clock"
)

// Host gives out Kafka clients that act as a principal.
type Host = *host.Host

// Deps are the dependencies of a Node.
type Deps struct {
	Host  Host
	Users *access.Users
	Clock clock.Clock
}

// Node is what the transforms of one node share. It holds no resources, and is safe for concurrent use.
type Node struct {
	limits limits.Transform
	deps   Deps
	// helpers has a value for each child that serves a request, and uploads for the change of a model.
	helpers, uploads chan struct{}

	mu      sync.Mutex // protects running; nothing is called while it is held
	running map[*status]bool
}

// NewNode returns the transforms' part of a node.
func NewNode(l limits.Transform, deps Deps) *Node {
	return &Node{limits: l, deps: deps, helpers: make(chan struct{}, l.HelpersMax), uploads: make(chan struct{}, 1)}
}

// enter counts a task as running until leave is called.
func (n *Node) enter(s *status) (leave func(), err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.running) >= n.limits.RunningMax {
		return nil, fmt.Errorf("this node already runs %d transforms, as many as its memory allows: pause one, or raise the setting memory", len(n.running))
	}
	if n.running == nil {
		n.running = map[*status]bool{}
	}
	n.running[s] = true
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.running, s)
	}, nil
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
func (n *Node) withHelper(ctx context.Context, f func(*child.Process) error) error {
	if err := take(ctx, n.helpers); err != nil {
		return err
	}
	defer func() { <-n.helpers }()
	p, err := child.Start(ctx, n.limits.ChildBytes)
	if err != nil {
		return err
	}
	defer p.Close()
	return f(p)
}

func take(ctx context.Context, slots chan struct{}) error {
	timeout := time.NewTimer(2 * limits.ServiceWaitMax)
	defer timeout.Stop()
	select {
	case slots <- struct{}{}:
		return nil
	case <-timeout.C:
		return host.ErrBusy
	case <-ctx.Done():
		return ctx.Err()
	}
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
