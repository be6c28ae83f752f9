package budget

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// producersPerConnection is how many producer ids one connection protects from eviction: the ones
// that it started to use last. A Kafka client uses one id at a time, and has abandoned the earlier
// ones. Without a bound, a single connection could pin the whole budget.
const producersPerConnection = 4

// Connections tracks the producer ids in use on the open connections of a node. The zero value is
// empty and ready.
type Connections struct {
	mu       sync.Mutex     // protects the maps, and the fields of every Connection
	count    map[int64]int  // connections by producer id
	admitted map[int64]bool // those of them that a partition has accepted
}

// Connection is one client connection.
type Connection struct {
	all       *Connections
	last      atomic.Int64 // the last id plus one; spares the lock for all but a producer's first request
	producers []int64      // oldest first
	closed    bool
}

// Open returns a connection without producers. The caller must close it.
func (c *Connections) Open() *Connection { return &Connection{all: c} }

// Use records that the connection carries requests of a producer. Negative ids are ignored.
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

// Close ends the protection of the connection's producers. Later calls of Use have no effect.
func (c *Connection) Close() {
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	for _, producer := range c.producers {
		c.all.remove(producer)
	}
	c.producers, c.closed = nil, true
}

// Admit records that a partition has accepted a producer's batch. It holds while the producer stays
// connected.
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

// Admitted reports whether a connected producer is at work on some partition of the node.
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
