package budget

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
)

// Pool adds up the memory usage that its Holders report. The zero value is an empty pool.
type Pool struct {
	used atomic.Int64

	mu    sync.Mutex        // protects sizes, and Holder.released
	sizes map[*Holder]int64 // bytes per holder; empty holders are omitted
}

// Used is the sum over all holders, in bytes.
func (p *Pool) Used() int64 { return p.used.Load() }

// FairShare returns the largest per-holder size limit that would bring the pool down to total bytes
// (max-min fairness). Only holders above that limit have to shrink. It returns math.MaxInt64 if the
// pool is already small enough.
func (p *Pool) FairShare(total int64) int64 {
	p.mu.Lock()
	sizes := slices.Collect(maps.Values(p.sizes))
	p.mu.Unlock()
	slices.Sort(sizes)
	for i, size := range sizes {
		if share := total / int64(len(sizes)-i); size > share {
			return share
		}
		total -= size
	}
	return math.MaxInt64
}

// Holder reports one partition's memory usage to a Pool.
type Holder struct {
	pool     *Pool
	bytes    atomic.Int64 // copy of the size, so that Set takes no lock when nothing has changed
	released bool
}

// NewHolder returns an empty holder. The caller must release it.
func (p *Pool) NewHolder() *Holder { return &Holder{pool: p} }

// Set reports the partition's memory usage in bytes. After Release, Set has no effect. So if
// loading a partition was cancelled but is still running, its late reports do not stay in the
// pool's total forever.
func (h *Holder) Set(bytes int64) {
	if h.bytes.Load() != bytes {
		h.set(bytes, false)
	}
}

// Release permanently removes the holder's bytes from the pool's total.
func (h *Holder) Release() { h.set(0, true) }

func (h *Holder) set(bytes int64, release bool) {
	p := h.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if h.released {
		return
	}
	h.released = release
	p.used.Add(bytes - h.bytes.Swap(bytes))
	if bytes == 0 {
		delete(p.sizes, h)
		return
	}
	if p.sizes == nil {
		p.sizes = map[*Holder]int64{}
	}
	p.sizes[h] = bytes
}
