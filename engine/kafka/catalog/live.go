package catalog

import (
	"sync/atomic"
)

// Catalog is the broker's metadata cache: it publishes the latest Snapshot of the cluster metadata.
// Current may be called from any goroutine. Everything else runs on the goroutine that applies raft
// entries.
type Catalog struct {
	current   atomic.Pointer[Snapshot]
	listeners []func(before, after *Snapshot)
	problem   func(Problem)
}

// New returns a metadata cache that shows an empty cluster until Follow is called. The problem
// callback, which may be nil, is called for every malformed znode.
func New(base Base, problem func(Problem)) *Catalog {
	c := &Catalog{problem: problem}
	c.current.Store(Empty(base))
	return c
}

// OnChange registers f to be called after each new snapshot is published, in order. f runs on the
// goroutine that applies raft entries and must not block. OnChange must be called before Follow.
func (c *Catalog) OnChange(f func(before, after *Snapshot)) { c.listeners = append(c.listeners, f) }

// Follow subscribes to the replicated tree, which keeps the Catalog up to date from then on.
func (c *Catalog) Follow(tree Tree) { tree.Subscribe(Root, c.Apply) }

// Apply applies one batch of znode changes and publishes the resulting snapshot. Follow registers
// Apply as the callback of its subscription to the znode tree, and tests may call it directly. It
// must not be called concurrently.
func (c *Catalog) Apply(b Batch) {
	before := c.current.Load()
	after := Project(before, b)
	c.current.Store(after)
	if c.problem != nil {
		for _, p := range after.Problems {
			c.problem(p)
		}
	}
	for _, f := range c.listeners {
		f(before, after)
	}
}

// Current returns the latest snapshot, which is never nil.
func (c *Catalog) Current() *Snapshot { return c.current.Load() }
