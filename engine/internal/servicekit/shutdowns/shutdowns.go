// Package shutdowns lets a service tell a node's graceful shutdown from its failure, so that a rolling
// restart raises no alarm. The restart lock is not enough: Kubernetes and operators do not take it.
//
// A node tells the others when it shuts down, and when it is ready again. They keep that in memory,
// because a shutdown must not wait for a quorum or a disk. Either message may be lost, and the node
// may never return, so a caller must limit how long it waits.
//
// The package starts goroutines only during a call.
package shutdowns

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"cairn/engine/internal/servicekit/service"
)

// announceTimeout limits how long an unreachable node delays a shutdown.
const announceTimeout = time.Second

// Tracker is one node's list of the nodes that have shut down. It is safe for concurrent use.
type Tracker struct {
	node  int32
	env   *service.Env
	query string

	mu    sync.Mutex // protects since; nothing blocks while it is held
	since map[int32]time.Duration
}

type announcement struct {
	Node int32 `json:"node"`
	Down bool  `json:"down"`
}

// New returns a tracker that communicates with those that have the same query name on other nodes.
func New(node int32, env *service.Env, query string) *Tracker {
	t := &Tracker{node: node, env: env, query: query, since: map[int32]time.Duration{}}
	env.Host.Answer(query, t.answer)
	return t
}

// AnnounceReady waits until this node is ready, and tells the others.
func (t *Tracker) AnnounceReady(ctx context.Context) {
	select {
	case <-t.env.Ready:
		t.announce(ctx, announcement{Node: t.node})
	case <-ctx.Done():
	}
}

// AnnounceShutdown does nothing on a node that is not serving, since it may stop because of a failure.
// Call it after all calls of AnnounceReady have returned.
func (t *Tracker) AnnounceShutdown() {
	select {
	case <-t.env.Ready:
		if t.env.Health.CheckReady() == nil {
			t.announce(context.Background(), announcement{Node: t.node, Down: true})
		}
	default:
	}
}

// Within returns the nodes that have shut down within the period, and are not ready yet.
func (t *Tracker) Within(period time.Duration) (nodes []int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for node, since := range t.since {
		if t.env.Clock.Now().Mono-since < period {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

func (t *Tracker) announce(ctx context.Context, a announcement) {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	status := t.env.Ensemble.Status()
	var requests sync.WaitGroup
	for _, id := range slices.Concat(status.Voters, status.Learners) {
		if node := int32(id); node != t.node {
			requests.Go(func() { _ = t.env.Host.Ask(ctx, node, t.query, a, new(any)) }) // see the package comment
		}
	}
	requests.Wait()
}

func (t *Tracker) answer(request json.RawMessage) (any, error) {
	var a announcement
	if err := json.Unmarshal(request, &a); err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if a.Down {
		t.since[a.Node] = t.env.Clock.Now().Mono
	} else {
		delete(t.since, a.Node)
	}
	return struct{}{}, nil
}
