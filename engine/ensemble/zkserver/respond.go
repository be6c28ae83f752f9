package zkserver

import (
	"errors"
	"fmt"
	"slices"

	"cairn/engine/base/invariant"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// This file builds responses. All of its code runs under the ensemble's read or write lock.

// respondDirect executes the read in c.request. The reader goroutine calls it.
func (c *conn) respondDirect(t *znode.Tree, w *ensemble.Watches) {
	c.respondMu.Lock()
	defer c.respondMu.Unlock()
	c.perform(t, w, &c.request, true)
}

// respondQueued responds to the connection's oldest pending requests, as far as they no longer wait
// for the ensemble. The writer goroutine calls it.
func (c *conn) respondQueued(t *znode.Tree, w *ensemble.Watches) {
	c.respondMu.Lock()
	defer c.respondMu.Unlock()
	c.advance(t, w)
}

// advance responds to the connection's pending requests in order. It stops at a request that still
// waits for the ensemble, or when the connection has too many unsent bytes.
//
// In the second case the client is receiving too slowly. Its queued reads are delayed while its
// later writes are applied, so a read may see writes that the client sent after that read. This is
// the price of keeping memory bounded and responses in order.
func (c *conn) advance(t *znode.Tree, w *ensemble.Watches) {
	for {
		c.mu.Lock()
		s := c.queue.first()
		if s == nil || s.state == slotSubmitted || c.dead || c.closing || len(c.out)+c.sending > outboxSoft {
			c.mu.Unlock()
			return
		}
		if s.err != nil {
			c.endLocked(s.err)
			c.mu.Unlock()
			return
		}
		if s.state == slotParked {
			c.mu.Unlock()
			c.perform(t, w, &s.request, false)
			c.mu.Lock()
		} else {
			c.conclude(t, s)
		}
		if c.queue.first() == s { // if the connection closed meanwhile, the queue was emptied
			c.queue.pop()
			c.release(s)
		}
		c.mu.Unlock()
	}
}

// release removes a request that is no longer pending from the server's counters, and wakes the
// reader goroutine if it is paused. The caller holds c.mu.
func (c *conn) release(s *slot) {
	c.s.outstanding.Add(-1)
	c.s.parked.Add(-s.held)
	c.s.largeRequests.leave(s.large)
	if c.paused {
		c.readable.Signal()
	}
}

// endLocked closes the connection because of an error from the ensemble.
func (c *conn) endLocked(err error) {
	if errors.Is(err, ensemble.ErrSessionMoved) || errors.Is(err, ensemble.ErrSessionExpired) {
		c.finishLocked(err)
		return
	}
	c.abortLocked(err)
}

// conclude queues the response to a write, or to a request that does not read the tree. The caller
// holds c.mu.
func (c *conn) conclude(t *znode.Tree, s *slot) {
	code := s.outcome.ReplyErr()
	if code == jute.SessionMoved {
		c.finishLocked(fmt.Errorf("session %s: %w", sessionName(c.session.Load()), ensemble.ErrSessionMoved))
		return
	}
	zxid := s.outcome.Zxid
	switch {
	case s.noZxid:
		zxid = 0
	case zxid == 0: // the request was never proposed, so report the tree's latest zxid
		zxid = t.Zxid()
	}
	start := c.begin(&s.request, zxid, code)
	if s.body != nil {
		c.out = append(c.out, s.body...)
	} else if s.outcome.Zxid != 0 {
		c.out = s.outcome.AppendBody(c.out)
	}
	c.end(&s.request, start, false)
	switch {
	case s.op == jute.OpCloseSession:
		c.finishLocked(nil)
	case s.last:
		c.finishLocked(fmt.Errorf("%v failed with %s", s.op, code.String()))
	}
}

// begin starts a response in c.out: it appends a placeholder for the length, and the header. It
// ensures that the zxids in a connection's responses never decrease. The caller holds c.mu.
func (c *conn) begin(q *request, zxid int64, code jute.Code) (start int) {
	if zxid != 0 {
		c.lastZxid = max(c.lastZxid, zxid)
		zxid = c.lastZxid
	}
	c.out, start = jute.AppendFrame(c.out)
	h := jute.ReplyHeader{Xid: q.xid, Zxid: zxid, Err: code}
	if q.op == jute.OpPing {
		h.Xid = jute.XidPing
	}
	c.out = h.Append(c.out)
	return start
}

// end fills in the response's length and updates the statistics. The caller holds c.mu.
func (c *conn) end(q *request, start int, direct bool) {
	jute.EndFrame(c.out, start)
	size := len(c.out) - start
	if direct {
		c.queuedDirect(size)
	} else {
		c.queued(size)
	}
	now := c.s.deps.Clock.Now().Mono
	ms := (now - q.began).Milliseconds()
	c.tally.sent++
	c.tally.lastOp, c.tally.lastResponse, c.tally.lastLatency = q.op, now, ms
	c.tally.latency.Add(ms)
	c.s.stats.recordResponse(q, now, size-4)
	if q.op.IsWrite() {
		c.wrote = true
	}
	c.s.logIfSlow(c, q, now)
	if c.overflows(size) {
		c.abortLocked(fmt.Errorf("%d bytes unsent: %w", len(c.out)+c.sending, errOutboxFull))
	}
}

// result holds the result of a read until it is encoded.
type result struct {
	code     jute.Code
	stat     jute.Stat
	data     []byte
	names    []string
	acls     []jute.ACL
	number   int32
	infos    []jute.ClientInfo
	multiple []jute.OpResult
}

// perform executes a read, registers its watch and queues the response. The caller holds
// c.respondMu. It must not hold c.mu, because a setWatches request can queue watch events, and
// queuing an event locks c.mu.
func (c *conn) perform(t *znode.Tree, w *ensemble.Watches, q *request, direct bool) {
	var r result
	if q.failed != jute.OK {
		r.code = q.failed
	} else if err := c.lookUp(t, w, q, &r); err != nil {
		c.abort(err)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dead || c.closing {
		return
	}
	start := c.begin(q, t.Zxid(), r.code)
	if r.code == jute.OK {
		c.out = r.append(c.out, q)
	}
	c.end(q, start, direct)
}

// lookUp executes a read against the tree and the watches. An error closes the connection.
func (c *conn) lookUp(t *znode.Tree, w *ensemble.Watches, q *request, r *result) error {
	who := *q.access
	watch := ensemble.WatchData
	switch q.op {
	case jute.OpPing, jute.OpSync:
		return nil
	case jute.OpExists:
		r.stat, r.code = t.Exists(q.path, who)
		if r.code == jute.NoNode && q.watch { // exists sets its watch even if the znode is missing
			return w.Add(c, q.path, watch)
		}
	case jute.OpGetData:
		r.data, r.stat, r.code = t.Get(q.path, who)
	case jute.OpGetChildren, jute.OpGetChildren2:
		watch = ensemble.WatchChildren
		r.names, r.stat, r.code = t.Children(q.path, who)
	case jute.OpGetACL:
		r.acls, r.stat, r.code = t.ACL(q.path, who)
	case jute.OpGetEphemerals:
		r.names = t.Ephemerals(c.session.Load(), q.path)
	case jute.OpGetAllChildrenNumber:
		r.number, r.code = t.AllChildrenNumber(q.path, who)
	case jute.OpWhoAmI:
		r.infos = clientInfos(who.IDs)
	case jute.OpMultiRead:
		return c.lookUpAll(t, q, r)
	case jute.OpAddWatch:
		watch = ensemble.WatchPersistent
		if q.kind == jute.AddWatchPersistentRecursive {
			watch = ensemble.WatchRecursive
		}
		return w.Add(c, q.path, watch)
	case jute.OpCheckWatches:
		if !w.Has(c, q.path, jute.WatcherType(q.kind)) {
			r.code = jute.NoWatcher
		}
	case jute.OpRemoveWatches:
		if !w.Remove(c, q.path, jute.WatcherType(q.kind)) {
			r.code = jute.NoWatcher
		}
	case jute.OpSetWatches, jute.OpSetWatches2:
		return w.Rearm(t, c, q.rearm)
	default:
		return invariant.Check(false, "op %v was executed as a read", q.op)
	}
	if r.code == jute.OK && q.watch {
		return w.Add(c, q.path, watch)
	}
	return nil
}

// lookUpAll executes each operation of a multiRead independently. It returns an error if the
// results together exceed the limit on a connection's unsent bytes.
func (c *conn) lookUpAll(t *znode.Tree, q *request, r *result) error {
	who := q.access.Remembering()
	r.multiple = make([]jute.OpResult, len(q.ops))
	size := 0
	for i := range q.ops {
		op, p := &q.ops[i], &r.multiple[i]
		p.Type = op.Type
		switch op.Type {
		case jute.OpGetData:
			p.Data, p.Stat, p.Err = t.Get(op.Path, who)
			size += len(p.Data)
		case jute.OpGetChildren:
			p.Children, _, p.Err = t.Children(op.Path, who)
			for _, name := range p.Children {
				size += 16 + len(name)
			}
		}
		if p.Err != jute.OK {
			*p = jute.OpResult{Type: jute.OpError, Err: p.Err}
		}
		if size > c.s.cfg.Limits.OutboxBytesMax {
			return fmt.Errorf("multiRead response of at least %d bytes: %w", size, errOutboxFull)
		}
	}
	return nil
}

// size estimates the size of the encoded body.
func (r *result) size() int {
	n := len(r.data) + jute.StatSize + 16
	for _, name := range r.names {
		n += 4 + len(name)
	}
	return n
}

// append encodes the body of a response.
func (r *result) append(dst []byte, q *request) []byte {
	dst = slices.Grow(dst, r.size()) // avoid repeated reallocation of a large response
	switch q.op {
	case jute.OpSync:
		return jute.AppendString(dst, q.path)
	case jute.OpExists:
		return r.stat.Append(dst)
	case jute.OpGetData:
		return r.stat.Append(jute.AppendBuffer(dst, r.data))
	case jute.OpGetChildren, jute.OpGetEphemerals:
		return jute.AppendStrings(dst, r.names)
	case jute.OpGetChildren2:
		return r.stat.Append(jute.AppendStrings(dst, r.names))
	case jute.OpGetACL:
		return r.stat.Append(jute.AppendACLs(dst, r.acls))
	case jute.OpGetAllChildrenNumber, jute.OpAddWatch:
		return jute.AppendInt32(dst, r.number)
	case jute.OpWhoAmI:
		p := jute.WhoAmIResponse{ClientInfo: r.infos}
		return p.Append(dst)
	case jute.OpMultiRead:
		for i := range r.multiple {
			dst = r.multiple[i].Append(dst)
		}
		return jute.AppendMultiEnd(dst)
	}
	return dst
}
