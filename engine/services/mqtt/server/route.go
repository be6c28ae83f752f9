package server

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"cairn/engine/services/mqtt/hub"
	"cairn/engine/services/mqtt/packet"
)

// frameKind is sent between nodes, so only add to the end.
type frameKind byte

const (
	framePing     frameKind = iota // both directions; the hub's first one means that it is ready
	frameOpen                      // to the hub, with hello
	frameData                      // both directions: whole packets, or the response to a call
	frameWritten                   // to the hub: n bytes of credit
	frameClose                     // both directions; to the hub, n is the reason
	frameCall                      // to the hub
	framePause                     // from the hub: n is 1 to stop reading from the client, and 0 to resume
	frameDraining                  // from the hub: it refuses further publish calls
	frameLeaving                   // to the hub: the node is stopping; frameClose follows the hub's commit
)

// frame is one event of a connection or a call. The hub owns the data that it gets, and lends the
// data that it sends.
type frame struct {
	kind  frameKind
	id    uint64
	n     int
	data  []byte
	hello *hub.Hello
}

// receiver is this node's end of a connection or a call. Its methods must not block.
type receiver interface {
	// receive borrows data.
	receive(data []byte)
	// finish means that nothing more arrives. A failed reason means that the route has ended.
	finish(packet.Reason)
}

// route connects this node's clients to one hub, for as long as that hub lives.
type route struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	// sendWithin blocks while the hub is behind, and returns false if the timeout passes first. It
	// drops the frame if the route has ended.
	sendWithin func(f frame, timeout time.Duration) bool
	// runner is nil if the hub is on another node.
	runner *runner
	// draining means that the hub has sent frameDraining.
	draining atomic.Bool

	mu        sync.Mutex // protects the following; a leaf lock
	lastID    uint64
	receivers map[uint64]receiver // nil after close
}

func newRoute(s *Server) *route {
	ctx, cancel := context.WithCancelCause(s.ctx)
	return &route{ctx: ctx, cancel: func(cause error) { cancel(cause); s.Changed() }, receivers: map[uint64]receiver{}}
}

// forever is the timeout that never passes.
const forever time.Duration = -1

func (r *route) send(f frame) { r.sendWithin(f, forever) }

// acquire returns false if ctx ends or the timeout passes first.
func acquire(ctx context.Context, space *semaphore.Weighted, n int64, timeout time.Duration) bool {
	if timeout == forever || ctx.Err() != nil {
		return space.Acquire(ctx, n) == nil
	}
	if space.TryAcquire(n) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return space.Acquire(ctx, n) == nil
}

// add returns the ID for a receiver's frames.
func (r *route) add(to receiver) uint64 {
	r.mu.Lock()
	r.lastID++
	id, open := r.lastID, r.receivers != nil
	if open {
		r.receivers[id] = to
	}
	r.mu.Unlock()
	if !open {
		to.finish(packet.Unavailable)
	}
	return id
}

func (r *route) remove(id uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.receivers, id)
}

// deliver takes a frame from the hub.
func (r *route) deliver(f frame) {
	r.mu.Lock()
	to := r.receivers[f.id]
	r.mu.Unlock()
	switch {
	case f.kind == frameDraining:
		r.draining.Store(true)
	case to == nil:
	case f.kind == frameData:
		to.receive(f.data)
	case f.kind == frameClose:
		to.finish(packet.Success)
	case f.kind == framePause:
		if c, ok := to.(*client); ok {
			c.valve.set(f.n == 1)
		}
	}
}

// close finishes all receivers, and returns the first cause of the route's end.
func (r *route) close(cause error) error {
	r.cancel(cause)
	r.mu.Lock()
	all := r.receivers
	r.receivers = nil
	r.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(all)) { // a simulation must be repeatable
		all[id].finish(packet.Unavailable)
	}
	return context.Cause(r.ctx)
}

// inbox is the receiver of a call or a tap. The hub's credit bounds it.
type inbox struct {
	arrived  chan struct{}
	mu       sync.Mutex // protects the following; a leaf lock
	queue    [][]byte
	finished bool
}

func newInbox() *inbox { return &inbox{arrived: make(chan struct{}, 1)} }

func (in *inbox) receive(data []byte) {
	in.update(func() { in.queue = append(in.queue, slices.Clone(data)) })
}

func (in *inbox) finish(packet.Reason) { in.update(func() { in.finished = true }) }

func (in *inbox) update(change func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	change()
	select {
	case in.arrived <- struct{}{}:
	default:
	}
}

// take waits for the data of at least one frame.
func (in *inbox) take(ctx context.Context) ([][]byte, error) {
	for ctx.Err() == nil {
		in.mu.Lock()
		queue, finished := in.queue, in.finished
		in.queue = nil
		in.mu.Unlock()
		switch {
		case len(queue) > 0:
			return queue, nil
		case finished:
			return nil, ErrUnavailable
		}
		select {
		case <-in.arrived:
		case <-ctx.Done():
		}
	}
	return nil, context.Cause(ctx)
}
