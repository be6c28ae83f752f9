package kafkaserver

import (
	"fmt"

	"cairn/engine/kafka/wire"
	"cairn/platform/sockio"
)

// sendBatchMax is the maximum number of responses that are encoded and sent together.
const sendBatchMax = 128

// send sends the ready responses at the head of the connection's queue. Both the reader and the
// responder goroutine call it. If one of them is already sending, send returns at once, and that
// goroutine sends these responses too.
func (c *conn) send() {
	c.mu.Lock()
	if c.sending || c.closed {
		c.mu.Unlock()
		return
	}
	c.sending = true
	c.mu.Unlock()
	var failed error
	for failed == nil {
		batch := c.takeReady()
		if len(batch) == 0 {
			return
		}
		failed = c.sendBatch(batch)
		c.finish(batch)
	}
	c.mu.Lock()
	c.sending = false
	c.mu.Unlock()
	c.shut(failed)
}

// takeReady claims for sending the requests at the head of the queue whose responses are ready. It
// stops at a request whose handler is still running, because sending would release buffers
// that the handler still uses; the reader goroutine sends that response later. If nothing is ready,
// takeReady clears c.sending under the same lock, so that a response that becomes ready just then
// is not left unsent.
func (c *conn) takeReady() []*request {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for n < min(len(c.queue), sendBatchMax) && c.queue[n].ready && !c.queue[n].inline {
		n++
		if c.queue[n-1].close != "" {
			break
		}
	}
	if n == 0 || c.closed {
		c.sending = false
		return nil
	}
	for _, r := range c.queue[:n] {
		r.taken = true
	}
	c.batch = append(c.batch[:0], c.queue[:n]...)
	return c.batch
}

// sendBatch sends several responses with one call to the writer.
func (c *conn) sendBatch(batch []*request) error {
	var store [8]sockio.Part
	parts := store[:0]
	var refused error
	now, work := c.server.deps.Clock.Now().Mono, c.begin(batch[0].clientID)
	for _, r := range batch {
		r.moments.sending = now
		if r.close != "" {
			refused = fmt.Errorf("%w: %s version %d: %s", errRefused, r.api.name, r.version, r.close)
			break
		}
		if r.message != nil {
			r.encoded = c.server.buffers.get()
			*r.encoded = wire.AppendResponse((*r.encoded)[:0], r.correlation, r.message)
			r.message = nil
			r.bytes = int64(len(*r.encoded))
			c.server.budget.force(r.bytes)
		}
		if r.encoded != nil {
			parts = append(parts, sockio.Part{Bytes: *r.encoded})
		}
		parts = append(parts, r.parts...)
	}
	if len(parts) > 0 {
		sent, err := c.writer.Send(parts)
		if err != nil {
			return err
		}
		c.chargeIO(work, sent)
	}
	return refused
}

// finish removes requests from the queue after their responses have been sent or discarded.
func (c *conn) finish(batch []*request) {
	now := c.server.deps.Clock.Now().Mono
	for _, r := range batch {
		r.finish(now)
	}
	c.mu.Lock()
	c.dequeue(len(batch))
	c.pacing.responded = now
	c.mu.Unlock()
	signal(c.moved)
}
