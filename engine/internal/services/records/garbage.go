package records

import (
	"sync"
	"time"
)

const (
	// longRead is the duration from which a read counts as part of a search.
	longRead = 100 * time.Millisecond
	// longReadsPerCollection leave about 4 MB of garbage, mostly from their requests' clients.
	longReadsPerCollection = 8
	// readTimePerCollectionTime limits the cost of the collections to 5 % of a search.
	readTimePerCollectionTime = 20
)

// collector collects garbage during long searches. A node lets at least 16 MiB of garbage accumulate
// (package heap), so a search over many requests would otherwise grow an idle node by that much.
type collector struct {
	collect func()

	mu       sync.Mutex // protects the fields below; not held during a collection
	reads    int        // long reads since the last collection
	readTime time.Duration
	cost     time.Duration // of the last collection
}

// afterRead collects garbage if it is due.
func (c *collector) afterRead(took time.Duration) {
	if took < longRead {
		return
	}
	c.mu.Lock()
	c.reads, c.readTime = c.reads+1, c.readTime+took
	due := c.reads >= longReadsPerCollection && c.readTime >= readTimePerCollectionTime*c.cost
	if due {
		c.reads, c.readTime = 0, 0
	}
	c.mu.Unlock()
	if !due {
		return
	}
	began := time.Now()
	c.collect()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cost = time.Since(began)
}
