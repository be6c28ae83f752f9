package zkserver

import (
	"errors"
	"fmt"
	"time"

	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// This file manages a connection's outbox, the buffer of responses and watch events that have not
// been sent yet. It implements ensemble.Outbox.

// errOutboxFull is the reason for closing a connection whose client is not reading its responses
// and watch events.
var errOutboxFull = errors.New("the client is not reading its responses fast enough")

// outboxShare is the reduced limit on a connection's unsent bytes. It applies while the unsent
// bytes of all connections together exceed OutboxesBytesMax.
const outboxShare = 64 << 10

// Event queues a watch notification. It returns false if the connection has too many unsent bytes,
// and the ensemble then closes the connection.
func (c *conn) Event(e ensemble.Event) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dead || c.closing {
		return true // the connection is closing; drop the event
	}
	before := len(c.out)
	var start int
	c.out, start = jute.AppendFrame(c.out)
	h := jute.ReplyHeader{Xid: jute.XidNotification, Zxid: e.Zxid}
	c.out = h.Append(c.out)
	w := jute.WatcherEvent{Type: e.Type, State: jute.StateSyncConnected, Path: e.Path}
	c.out = w.Append(c.out)
	jute.EndFrame(c.out, start)
	c.queued(len(c.out) - before)
	c.tally.sent++
	c.s.stats.sent.Add(1)
	c.s.stats.watchBytes.Add(len(c.out) - before)
	return !c.overflows(0)
}

// Access returns the connection's identities.
func (c *conn) Access() znode.Access { return *c.access.Load() }

// Kill closes the connection. If the session has moved or expired, queued responses are still sent,
// as in ZooKeeper, but for at most closeTimeout.
func (c *conn) Kill(reason error) {
	if errors.Is(reason, ensemble.ErrSessionMoved) || errors.Is(reason, ensemble.ErrSessionExpired) {
		c.finish(reason)
		return
	}
	c.abort(reason)
}

// finish closes the connection after the writer has sent what is queued. It does not block.
func (c *conn) finish(reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.finishLocked(reason)
}

func (c *conn) finishLocked(reason error) {
	if c.dead || c.closing {
		return
	}
	c.closing, c.reason = true, reason
	now := time.Now()
	_ = c.nc.SetReadDeadline(past) // setting a deadline fails only if the socket is already closed
	_ = c.nc.SetWriteDeadline(now.Add(closeTimeout))
	c.writable.Broadcast()
	c.readable.Broadcast()
}

// abort closes the connection immediately. It does not block.
func (c *conn) abort(reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.abortLocked(reason)
}

func (c *conn) abortLocked(reason error) {
	if c.dead {
		return
	}
	c.dead = true
	if c.reason == nil {
		c.reason = reason
	}
	_ = c.nc.SetDeadline(past) // fails only if the socket is already closed
	c.writable.Broadcast()
	c.readable.Broadcast()
}

// past is an expired deadline. Setting it interrupts blocked reads and writes.
var past = time.Unix(1, 0)

// queued adds n newly queued bytes to the server's total of unsent bytes, and wakes the writer
// goroutine to send them. The caller holds c.mu.
func (c *conn) queued(n int) {
	c.s.outboxes.Add(int64(n))
	if !c.sender {
		c.writable.Signal()
	}
}

// queuedDirect adds n bytes that the reader goroutine has queued to the server's total of unsent
// bytes. It does not wake the writer goroutine, which would cost more than producing the response.
// The reader sends the bytes itself before it blocks.
func (c *conn) queuedDirect(n int) { c.s.outboxes.Add(int64(n)) }

// overflows reports whether the connection has too many unsent bytes. The argument is the size of
// the latest response. That response does not count against the per-connection limit, because a
// getChildren response can be arbitrarily large. The caller holds c.mu.
func (c *conn) overflows(response int) bool {
	waits := len(c.out) + c.sending
	return waits-response > c.s.cfg.Limits.OutboxBytesMax || waits > outboxShare && c.s.outboxes.Load() > c.s.cfg.Limits.OutboxesBytesMax
}

// sendDirect sends the connection's unsent bytes from the reader goroutine, unless a send is
// already in progress. A client that sends one request at a time thus gets its response without a
// goroutine switch.
func (c *conn) sendDirect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.out) > 0 && !c.sender && !c.dead && !c.closing {
		c.send()
	}
}

// sendBefore wakes the writer goroutine if there are unsent bytes. The reader goroutine calls it
// before blocking, so that queued responses are not delayed. The caller holds c.mu.
func (c *conn) sendBefore() {
	if len(c.out) > 0 && !c.sender {
		c.writable.Signal()
	}
}

// writeLoop is the writer goroutine. It sends queued bytes and executes queued reads until the
// connection closes.
func (c *conn) writeLoop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch {
		case c.dead:
			return
		case c.sender:
			c.writable.Wait()
		case len(c.out) > 0:
			c.send()
		case c.closing:
			return
		case c.queue.ready():
			c.mu.Unlock()
			err := c.view(c.runQueue)
			c.mu.Lock()
			if err != nil {
				c.abortLocked(err)
			}
		default:
			c.writable.Wait()
		}
	}
}

// send writes all of the connection's unsent bytes to the socket. The caller holds c.mu, which is
// released during the write.
func (c *conn) send() {
	b := c.out
	c.out, c.spare = c.spare[:0], nil
	c.sending, c.sender = len(b), true
	wrote, audits := c.wrote, c.audits
	c.wrote, c.audits = false, nil
	if !c.closing {
		c.extendWriteDeadline()
	}
	c.mu.Unlock()
	c.s.audit(audits)
	err := c.sendTimed(b, wrote)
	c.mu.Lock()
	c.s.outboxes.Add(-int64(len(b)))
	c.s.stats.bytesSent.Add(len(b))
	c.sending, c.sender = 0, false
	if cap(b) <= 4*pooledBytes {
		c.spare = b[:0]
	}
	if err != nil {
		c.abortLocked(fmt.Errorf("send: %w", err))
	}
	c.readable.Signal()
	if c.closing || c.dead || len(c.out) > 0 || c.queue.ready() {
		c.writable.Signal()
	}
}

// extendWriteDeadline allows the next socket write to take as long as the session timeout: a client
// that is slower than that would lose its session anyway. A recently set deadline is left
// unchanged. The caller holds c.mu.
func (c *conn) extendWriteDeadline() {
	allowed := max(time.Duration(c.timeout.Load()), sendTimeoutMin)
	now := time.Now()
	if now.Sub(c.writeDeadlineSet) < allowed/8 {
		return
	}
	c.writeDeadlineSet = now
	_ = c.nc.SetWriteDeadline(now.Add(allowed)) // if this fails, so will the write
}

// discard drops unsent bytes and pending requests. The caller holds c.mu, and the read and write
// loops have ended.
func (c *conn) discard() {
	c.s.outboxes.Add(-int64(len(c.out)))
	c.out, c.spare = nil, nil
	c.dead = true
	for s := c.queue.first(); s != nil; s = c.queue.first() {
		c.queue.pop()
		c.release(s)
	}
}
