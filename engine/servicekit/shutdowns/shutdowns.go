// Package shutdowns lets a service tell a node's graceful shutdown from its failure, so that a rolling
// restart raises no alarm. The restart lock is not enough: Kubernetes and operators do not take it.
//
// A node tells the others when it shuts down, and when it is ready again. They keep that in memory,
// because a shutdown must not wait for a quorum or a disk. Either message may be lost, and the node
// may never return, so a caller must limit how long it waits.
//
// A node sends nothing and starts no goroutine until a service uses its tracker.
package shutdowns

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"cairn/engine/servicekit/host"
	"cairn/platform/clock"
)

// announceTimeout limits how long an unreachable node delays a shutdown.
const announceTimeout = time.Second

// query carries the announcements.
const query = "notify-shutdown"

// Deps are the components that a Tracker uses.
type Deps struct {
	Host       *host.Host
	Clock      clock.Clock
	Members    func() []int32
	Ready      <-chan struct{}
	CheckReady func() error
}

// Tracker is one node's list of the nodes that have shut down. It is safe for concurrent use.
type Tracker struct {
	node      int32
	deps      Deps
	ctx       context.Context // ends with Close
	cancel    context.CancelFunc
	announcer sync.WaitGroup

	mu    sync.Mutex // protects the fields below; nothing blocks while it is held
	since map[int32]time.Duration
	users map[string]bool
}

type announcement struct {
	Node int32 `json:"node"`
	Down bool  `json:"down"`
}

// New returns a tracker that communicates with those of the other nodes.
func New(node int32, deps Deps) *Tracker {
	t := &Tracker{node: node, deps: deps, since: map[int32]time.Duration{}, users: map[string]bool{}}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	deps.Host.Handle(query, host.Decoded(t.handle))
	return t
}

// Use says whether a service needs the announcements. The service must call it on every node, since a
// node announces itself only while one of its own services needs that. It does not block.
func (t *Tracker) Use(service string, needed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if needed && !t.inUse() && t.ctx.Err() == nil {
		t.announcer.Go(t.announceReady)
	}
	t.users[service] = needed
}

// Within returns the nodes that have shut down within the period, and are not ready yet.
func (t *Tracker) Within(period time.Duration) (nodes []int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for node, since := range t.since {
		if t.deps.Clock.Now().Mono-since < period {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// Close announces the shutdown, unless the node is not serving: it may then stop because of a failure.
func (t *Tracker) Close() {
	t.mu.Lock()
	t.cancel()
	inUse := t.inUse()
	t.mu.Unlock()
	t.announcer.Wait()
	select {
	case <-t.deps.Ready:
		if inUse && t.deps.CheckReady() == nil {
			t.announce(context.Background(), announcement{Node: t.node, Down: true})
		}
	default:
	}
}

func (t *Tracker) inUse() bool { return slices.Contains(slices.Collect(maps.Values(t.users)), true) }

func (t *Tracker) announceReady() {
	select {
	case <-t.deps.Ready:
		t.announce(t.ctx, announcement{Node: t.node})
	case <-t.ctx.Done():
	}
}

// announce ignores errors; see the package comment.
func (t *Tracker) announce(ctx context.Context, a announcement) {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	host.QueryOthers[any](ctx, t.deps.Host, t.deps.Members(), query, a)
}

func (t *Tracker) handle(a announcement) (any, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if a.Down {
		t.since[a.Node] = t.deps.Clock.Now().Mono
	} else {
		delete(t.since, a.Node)
	}
	return struct{}{}, nil
}
