package records

import (
	"runtime/metrics"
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
	// matchBytesPerCollection limits the garbage from large matches, each of which is copied twice.
	matchBytesPerCollection = 3 << 19
	// smallHeapBytes is the live heap up to which a collection is cheap enough to run that often.
	smallHeapBytes = 24 << 20
)

// collector collects garbage during long searches. A node lets at least 16 MiB of garbage accumulate
// (package heap), so a search over many requests would otherwise grow an idle node by that much.
type collector struct {
	collect func()
	live    func() uint64 // returns the size of the live heap

	mu       sync.Mutex // protects the fields below; not held during a collection
	reads    int        // long reads since the last collection
	readTime time.Duration
	cost     time.Duration // of the last collection
	matched  int           // bytes of matches since they last caused a collection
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

// addMatches counts bytes that will be garbage soon. A nil collector does nothing.
func (c *collector) addMatches(bytes int) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.matched += bytes
}

// afterMatches collects garbage if a search has copied many bytes. Such reads are short, so afterRead
// does not count them. A nil collector does nothing.
func (c *collector) afterMatches(bytes int) {
	if c == nil {
		return
	}
	c.mu.Lock()
	c.matched += bytes
	due := c.matched >= matchBytesPerCollection
	if due {
		c.matched = 0
	}
	c.mu.Unlock()
	if due && c.live() <= smallHeapBytes {
		c.collect()
	}
}

func liveHeapBytes() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
