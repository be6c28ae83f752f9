package server

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"cairn/engine/control/privatelog"
	"cairn/engine/services/mqtt/hub"
	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/state"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
)

const (
	// inputBytesMax limits the input that waits for the hub. A larger packet waits alone.
	inputBytesMax = 512 << 10
	eventCost     = 128
	// superviseBytes is how much the log may grow before the space is measured and freed again.
	superviseBytes = 2 << 20
	// syncTimeout is how long a node that stops waits for the hub's last commit.
	syncTimeout = 2 * time.Second
)

var errLoad = errors.New("its log cannot be loaded")

// event is a frame from a node, or a function to run on the hub's goroutine.
type event struct {
	frame
	from *peer
	run  func()
	// weight is what the event has taken from runner.input. Events with a weight keep their order, and
	// wait while the hub is busy.
	weight int64
}

// peer is a node with clients, as the hub's goroutine sees it.
type peer struct {
	deliver func(frame)
	conns   map[uint64]*attachment
}

// attachment is the tag of a connection.
type attachment struct {
	peer *peer
	id   uint64
	conn *hub.Conn
}

// runner is the event loop of one hub. It implements hub.Effects.
type runner struct {
	server     *Server
	route      *route
	log        privatelog.Log
	mailbox    *mailbox.Mailbox[event]
	input      *semaphore.Weighted
	inspecting atomic.Bool
	// committedAt is when the latest append has ended, or nil.
	committedAt atomic.Pointer[time.Time]

	// The event loop owns the rest.
	hub      *hub.Hub // nil until the log is loaded, and after a failure
	now      hub.Now
	backlog  []event
	logLimit observe.LogLimiter
	appended int // bytes, up to superviseBytes
}

// startRunner loads the log in the background, and then publishes its route. It first commits a fence,
// unless no record of an earlier hub can be uncommitted or in flight. A needless write would keep an
// offline replica from being elected. reused means that a hub has run in the same leader epoch.
func startRunner(s *Server, log privatelog.Log, reused bool) *route {
	r := &runner{server: s, route: newRoute(s), log: log, input: semaphore.NewWeighted(inputBytesMax)}
	self := &peer{deliver: r.route.deliver, conns: map[uint64]*attachment{}}
	r.route.runner = r
	r.route.sendWithin = func(f frame, timeout time.Duration) bool { return r.submit(self, f, timeout) }
	r.mailbox = mailbox.New(s.deps.Runtime, "mqtt hub", 1, r) // input bounds it instead
	r.post(func() {
		if end, committed := log.End(); committed && end > 0 && !reused {
			r.load(end)
			return
		}
		log.Append(state.Fence(r.now.Wall), privatelog.AnyOffset, func(offset int64, err error) {
			r.postResult(err, func() { r.load(offset + 1) })
		})
	})
	return r.route
}

func (r *runner) load(end int64) {
	var loaded *state.Loaded
	var found privatelog.Space
	var err error
	r.server.deps.Runtime.Spawn("mqtt load", func() {
		if loaded, err = state.Load(r.log, end); err != nil {
			err = fmt.Errorf("%w: %w", errLoad, err)
		}
		found = r.log.Space()
	}, func() { r.postResult(err, func() { r.begin(loaded, found) }) })
}

func (r *runner) begin(loaded *state.Loaded, found privatelog.Space) {
	s := r.server
	var seed [4]byte
	_, _ = rand.Read(seed[:]) // never fails
	r.hub = hub.New(hub.Config{
		Limits: hub.LimitsFor(s.deps.Memory), Authorize: s.options.Authorize, Deleted: s.options.Deleted,
		InitialFeeds: s.initialFeeds, Seed: binary.BigEndian.Uint32(seed[:]),
		Version: s.deps.Version, Disconnected: r.logDisconnect, Alone: r.log.Alone(),
	}, r, loaded, r.now)
	r.adapt(found)
	s.deps.Log.Info("MQTT hub started", "sessions", loaded.Sessions.Len(), "retained", loaded.Retained.Len())
	if loaded.Missing > 0 {
		s.deps.Log.Error("the MQTT log is damaged, so its sessions were reset", "missing_records", loaded.Missing, "dropped_messages", loaded.Dropped)
	}
	s.setRoute(r.route)
	for _, f := range s.onEnabled {
		f()
	}
}

func (r *runner) logDisconnect(who Identity, why state.Reason) {
	if why == state.ReasonNormal {
		return
	}
	if times, due := r.logLimit.Due(why.String(), r.now.Mono); due {
		r.server.deps.Log.Info("MQTT client disconnected", "client", who.ClientID, "remote", who.Address, "reason", why.String(), "times", times)
	}
}

func (r *runner) adapt(space privatelog.Space) {
	if r.hub != nil && space.TotalBytes > 0 {
		r.hub.SetDevice(space.TotalBytes, space.FreeBytes)
		r.hub.SetSpace(hub.Space{Full: space.Full, OverBudget: space.OverBudget})
	}
}

// inspect measures the space again in the background, and then looks for deleted users.
func (r *runner) inspect() {
	if r.inspecting.CompareAndSwap(false, true) {
		var found privatelog.Space
		r.server.deps.Runtime.Spawn("mqtt inspect", func() { found = r.log.Space() }, func() {
			r.post(func() { r.inspecting.Store(false); r.adapt(found); r.reviewUsers() })
		})
	}
}

func (r *runner) reviewUsers() {
	if version := r.server.options.UsersVersion; version != nil && r.hub != nil {
		r.hub.ReviewUsers(version())
	}
}

// stop ends the event loop. With sync, the hub first commits the records that it has delayed, and
// its follower learns of that.
func (r *runner) stop(sync bool) {
	if sync {
		synced := make(chan struct{})
		r.post(func() {
			if r.hub == nil {
				close(synced)
			} else {
				r.hub.Sync(func() { close(synced) })
			}
		})
		select {
		case <-synced:
		case <-time.After(syncTimeout):
		}
	}
	r.mailbox.Close()
	if at := r.committedAt.Load(); sync && at != nil {
		time.Sleep(r.log.HandoverDelay() - time.Since(*at))
	}
}

func (r *runner) post(run func()) { r.mailbox.Post(event{run: run}) }

// postResult continues after I/O, or discards the hub if that has failed.
func (r *runner) postResult(err error, next func()) {
	if err != nil {
		next = func() { r.hub = nil; r.route.cancel(err) }
	}
	r.post(next)
}

// withHub returns a function that does nothing once the hub has been discarded.
func (r *runner) withHub(f func(*hub.Hub)) func() {
	return func() {
		if r.hub != nil {
			f(r.hub)
		}
	}
}

// submit passes a node's frame to the hub. It returns false if the timeout passes first.
func (r *runner) submit(from *peer, f frame, timeout time.Duration) bool {
	e := event{frame: f, from: from}
	if f.kind != frameWritten {
		return r.enqueue(r.route.ctx, e, len(f.data), timeout)
	}
	r.mailbox.Post(e)
	return true
}

// enqueue waits for space. It drops the event if ctx ends first, and returns false if the timeout
// passes first.
func (r *runner) enqueue(ctx context.Context, e event, bytes int, timeout time.Duration) bool {
	e.weight = int64(min(eventCost+bytes, inputBytesMax))
	if !acquire(ctx, r.input, e.weight, timeout) {
		return ctx.Err() != nil
	}
	r.mailbox.Post(e)
	return true
}

// lose ends the connections of a node whose link has failed.
func (r *runner) lose(p *peer) {
	r.enqueue(r.route.ctx, event{run: func() { r.orphan(p) }}, 0, forever)
}

// dismiss ends the connections of a node that is stopping, and calls done once that is committed.
func (r *runner) dismiss(p *peer, done func()) {
	r.enqueue(r.route.ctx, event{run: func() {
		p.deliver = func(frame) {} // the node tells its clients why it closes them
		r.orphan(p)
		r.hub.Sync(done)
	}}, 0, forever)
}

func (r *runner) orphan(p *peer) {
	for _, id := range slices.Sorted(maps.Keys(p.conns)) {
		r.hub.Orphan(p.conns[id].conn)
	}
}

// Step implements mailbox.Owner.
func (r *runner) Step(now clock.Now, events []event) time.Duration {
	r.now = hub.Now{Mono: now.Mono, Wall: now.UnixMilli(), Basis: now.Basis}
	if r.hub != nil {
		r.hub.Advance(r.now)
		r.hub.SetAlone(r.log.Alone())
	}
	for i := range events {
		if e := &events[i]; e.weight > 0 {
			r.backlog = append(r.backlog, *e)
		} else {
			r.handle(e)
		}
	}
	if r.hub == nil {
		return 0
	}
	n, weight := 0, int64(0)
	for ; n < len(r.backlog) && !r.hub.Busy(); n++ {
		r.handle(&r.backlog[n])
		weight += r.backlog[n].weight
	}
	r.backlog = slices.Delete(r.backlog, 0, n)
	wake := r.hub.Flush()
	r.input.Release(weight)
	if len(r.backlog) > 0 && !r.hub.Busy() {
		return now.Mono
	}
	return wake
}

func (r *runner) handle(e *event) {
	if e.run != nil {
		e.run()
		return
	}
	switch a := e.from.conns[e.id]; {
	case r.hub == nil:
	case e.kind == frameOpen:
		a = &attachment{peer: e.from, id: e.id}
		e.from.conns[e.id] = a
		a.conn = r.hub.Open(a, e.hello)
	case a == nil: // the hub has closed it
	case e.kind == frameData:
		r.hub.Input(a.conn, e.data)
	case e.kind == frameWritten:
		r.hub.Written(a.conn, e.n)
	case e.kind == frameClose:
		r.hub.Close(a.conn, packet.Reason(e.n))
	}
}

// Send implements hub.Effects.
func (r *runner) Send(tag any, data []byte) {
	a := tag.(*attachment)
	a.peer.deliver(frame{kind: frameData, id: a.id, data: data})
}

// Close implements hub.Effects.
func (r *runner) Close(tag any) {
	a := tag.(*attachment)
	delete(a.peer.conns, a.id)
	a.peer.deliver(frame{kind: frameClose, id: a.id})
}

// Pause implements hub.Effects.
func (r *runner) Pause(tag any, paused bool) {
	a := tag.(*attachment)
	f := frame{kind: framePause, id: a.id}
	if paused {
		f.n = 1
	}
	a.peer.deliver(f)
}

// Append implements hub.Effects.
func (r *runner) Append(offset int64, batches []byte) {
	r.appended += len(batches)
	if r.appended >= superviseBytes {
		r.appended = 0
		r.server.Changed()
	}
	r.log.Append(batches, offset, func(_ int64, err error) {
		r.committedAt.Store(new(time.Now()))
		r.postResult(err, r.withHub((*hub.Hub).Committed))
	})
}

// Read implements hub.Effects.
func (r *runner) Read(offset int64, bytesMax int) {
	var chunk *state.Chunk
	var err error
	r.server.deps.Runtime.Spawn("mqtt read", func() { chunk, err = state.ReadChunk(r.log, offset, bytesMax) }, func() {
		r.postResult(err, r.withHub(func(h *hub.Hub) { h.Loaded(chunk) }))
	})
}

// Trim implements hub.Effects. The next trim makes up for one that fails.
func (r *runner) Trim(offset int64) {
	r.server.deps.Runtime.Spawn("mqtt trim", func() { r.log.Trim(r.route.ctx, offset) }, func() {})
}
