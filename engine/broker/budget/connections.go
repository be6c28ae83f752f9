package budget

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// producersPerConnection is how many producer ids one connection can protect from eviction; the
// newest ids count. A Kafka client uses one id at a time and abandons its earlier ids. Without this
// limit, a single connection could pin all the memory for producer state.
const producersPerConnection = 4

// Connections tracks the producer ids in use on the open connections of a node. The zero value is
// empty and ready.
type Connections struct {
	mu       sync.Mutex     // protects the maps, and the fields of every Connection
	count    map[int64]int  // number of connections per producer id
	admitted map[int64]bool // connected producers from which a partition has accepted a batch
}

// Connection is one client connection.
type Connection struct {
	all       *Connections
	last      atomic.Int64 // last producer id plus one; lets repeated requests of a producer skip the lock
	producers []int64      // oldest first
	closed    bool
}

// Open returns a connection without producers. The caller must close it.
func (c *Connections) Open() *Connection { return &Connection{all: c} }

// Use notes that a producer sends requests on this connection. Negative ids are ignored.
func (c *Connection) Use(producer int64) {
	if producer < 0 || c.last.Swap(producer+1) == producer+1 {
		return
	}
	all := c.all
	all.mu.Lock()
	defer all.mu.Unlock()
	if c.closed || slices.Contains(c.producers, producer) {
		return
	}
	if len(c.producers) == producersPerConnection {
		all.remove(c.producers[0])
		c.producers = slices.Delete(c.producers, 0, 1)
	}
	if all.count == nil {
		all.count = map[int64]int{}
	}
	c.producers = append(c.producers, producer)
	all.count[producer]++
}

// Close stops protecting the connection's producers from eviction. Later calls of Use have no
// effect.
func (c *Connection) Close() {
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	for _, producer := range c.producers {
		c.all.remove(producer)
	}
	c.producers, c.closed = nil, true
}

// Admit notes that a partition has accepted a batch from the producer. For as long as the producer
// stays connected, it then has priority over new producers when memory is short.
func (c *Connections) Admit(producer int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.count[producer] == 0 {
		return
	}
	if c.admitted == nil {
		c.admitted = map[int64]bool{}
	}
	c.admitted[producer] = true
}

// Admitted reports whether the producer is connected and a partition on this node has accepted one
// of its batches.
func (c *Connections) Admitted(producer int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.admitted[producer]
}

func (c *Connections) remove(producer int64) {
	if c.count[producer]--; c.count[producer] == 0 {
		delete(c.count, producer)
		delete(c.admitted, producer)
	}
}

func (c *Connections) snapshot() map[int64]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.count)
}
