package server

import (
	"context"
	"fmt"
	"time"

	"cairn/engine/base/backoff"
)

const (
	// publishesMax exceeds the number of concurrent calls of Publish.
	publishesMax = 1 << 30
	// linkLinger lets the other nodes receive frameDraining, and the responses to the calls that they
	// have sent before.
	linkLinger = 300 * time.Millisecond
)

// ErrStopping is the ErrUnavailable after which it is certain that nothing was published.
var ErrStopping = fmt.Errorf("%w: its node is shutting down", ErrUnavailable)

// Drain makes this node's hub refuse further calls of Publish, and waits for those in progress. Their
// callers, also on other nodes, then know the outcome, and need not publish a message twice. If the
// hub is on another node, Drain leaves it, because the link is already gone when Close is called.
func (s *Server) Drain(ctx context.Context) {
	if r, _ := s.current(); r != nil && r.runner == nil {
		r.leave(syncTimeout)
	}
	s.drain()
	if s.publishes.Acquire(ctx, publishesMax) == nil && s.linked.Load() {
		backoff.Sleep(ctx, linkLinger)
	}
}

// leave has the hub on another node end this node's connections, and waits until that is committed.
// This node's replica of the log is still in sync then. A later commit would lack it, and so keep it
// from being elected.
func (r *route) leave(timeout time.Duration) {
	ctx, cancel := context.WithTimeout(r.ctx, timeout)
	defer cancel()
	in := newInbox()
	id := r.add(in)
	defer r.remove(id)
	r.sendWithin(frame{kind: frameLeaving, id: id}, timeout)
	_, _ = in.take(ctx) // the node stops in any case
}
