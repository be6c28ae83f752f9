package server

import (
	"sync"
	"time"
)

// aheadBytesMax limits one connection's readAhead, and aheadCost is the memory of an item in it.
const aheadBytesMax, aheadCost = 256 << 10, 64

// readAhead holds a client's input while the hub accepts none, so that the reader still finds the
// pings behind it. It has a goroutine only while it has input.
type readAhead struct {
	sending sync.WaitGroup

	mu    sync.Mutex // protects the following; a leaf lock
	queue [][]byte   // includes the item that is being sent
	bytes int64
}

// input passes whole packets to the hub, in order.
func (c *client) input(data []byte) {
	f := frame{kind: frameData, id: c.id, data: data}
	if c.ahead.empty() && c.valve.isOpen() && c.route.sendWithin(f, pingDelay) {
		return
	}
	if c.enqueue(data) {
		return
	}
	if c.silenceMax > 0 {
		defer c.respondBlindly()()
	}
	c.ahead.sending.Wait()
	c.valve.wait(c.route.ctx)
	c.route.send(f)
}

func (a *readAhead) empty() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.queue) == 0
}

// enqueue returns false if there is no memory for the input.
func (c *client) enqueue(data []byte) bool {
	a, cost := &c.ahead, int64(aheadCost+len(data))
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.bytes+cost > aheadBytesMax || !c.reader.buffers.ahead.TryAcquire(cost) {
		return false
	}
	a.queue, a.bytes = append(a.queue, data), a.bytes+cost
	if len(a.queue) == 1 {
		a.sending.Go(func() { c.sendQueue(data) })
	}
	return true
}

func (c *client) sendQueue(first []byte) {
	for data := first; data != nil; data = c.dequeue() {
		c.valve.wait(c.route.ctx)
		c.route.send(frame{kind: frameData, id: c.id, data: data})
	}
}

// dequeue removes the first item, and returns the next one or nil.
func (c *client) dequeue() []byte {
	a := &c.ahead
	a.mu.Lock()
	defer a.mu.Unlock()
	cost := int64(aheadCost + len(a.queue[0]))
	c.reader.buffers.ahead.Release(cost)
	a.queue[0], a.queue, a.bytes = nil, a.queue[1:], a.bytes-cost
	if len(a.queue) == 0 {
		a.queue = nil
		return nil
	}
	return a.queue[0]
}

// respondBlindly sends PINGRESP twice in each keep-alive interval, because a ping may wait in the
// input that cannot be read.
func (c *client) respondBlindly() (stop func()) {
	stopped := make(chan struct{})
	go func() {
		for {
			select {
			case <-time.After(c.silenceMax / 3):
				c.respondToPings(1)
			case <-stopped:
				return
			}
		}
	}()
	return func() { close(stopped) }
}
