package logdirs

import (
	"sync"
	"sync/atomic"
)

// The controller moves replicas according to the reported capacity, so that value must be steady. It
// follows the measurements only if they differ from it by a quarter, several times in a row. It rises
// more slowly than it falls: a disk that another program fills and frees every few minutes must not
// get its replicas back each time.
const (
	capacityFallsAfter = 2 // measurements, at spaceInterval
	capacityRisesAfter = 60
)

// steadyCapacity smooths the measurements of the space that logs can use. It is safe for concurrent
// use.
type steadyCapacity struct {
	reported atomic.Int64 // 0 before the first measurement

	mu            sync.Mutex // protects the fields below; no other lock is taken while it is held
	lower, higher int        // consecutive measurements on either side of the reported value
}

// observe takes a measurement, in bytes.
func (c *steadyCapacity) observe(capacity int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	reported := c.reported.Load()
	switch {
	case capacity < reported-reported/4:
		c.lower, c.higher = c.lower+1, 0
	case capacity > reported+reported/4:
		c.lower, c.higher = 0, c.higher+1
	default:
		c.lower, c.higher = 0, 0
	}
	if reported == 0 || c.lower >= capacityFallsAfter || c.higher >= capacityRisesAfter {
		c.lower, c.higher = 0, 0
		c.reported.Store(max(capacity, 1))
	}
}

// Capacity returns the space that the logs of all directories can use, in bytes, as reported to the
// cluster.
func (set *Set) Capacity() int64 { return set.capacity.reported.Load() }
