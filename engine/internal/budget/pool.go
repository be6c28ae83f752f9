package budget

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
)

// Pool sums the bytes of its holders. The zero value is empty and ready.
type Pool struct {
	used atomic.Int64

	mu    sync.Mutex        // protects sizes, and Holder.released
	sizes map[*Holder]int64 // of the holders that are not empty
}

// Used is the sum over all holders, in bytes.
func (p *Pool) Used() int64 { return p.used.Load() }

// FairShare returns the greatest size such that the pool holds at most total bytes once every
// larger holder has shrunk to it (max-min fairness). Small holders thus never pay for large ones.
// It returns math.MaxInt64 if the pool already fits.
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

// Holder is one partition's part of a pool.
type Holder struct {
	pool     *Pool
	bytes    atomic.Int64 // copy of the size, so that Set takes no lock when nothing has changed
	released bool
}

// NewHolder returns an empty holder. The caller must release it.
func (p *Pool) NewHolder() *Holder { return &Holder{pool: p} }

// Set reports the holder's size in bytes. After Release it has no effect, so that a cancelled load
// that is still running cannot leak bytes.
func (h *Holder) Set(bytes int64) {
	if h.bytes.Load() != bytes {
		h.set(bytes, false)
	}
}

// Release returns the holder's bytes to the pool for good.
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
