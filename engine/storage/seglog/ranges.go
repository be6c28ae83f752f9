package seglog

import (
	"slices"
	"sync"
)

// rangesMax is how many separate verified ranges a segment remembers. Each consumer at a different
// position needs one.
const rangesMax = 8

// interval is the positions or offsets from from up to, but excluding, to.
type interval struct {
	from, to int64
	next     int64 // for positions: the offset after the batch that ends at to
}

// ranges is a set of intervals. Its methods may be called from any goroutine.
type ranges struct {
	mu   sync.Mutex // protects list; nothing is called while it is held
	list []interval // they do not touch; the most recently extended is last
}

// containing returns the interval that has a value.
func (r *ranges) containing(at int64) (interval, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range r.list {
		if x.from <= at && at < x.to {
			return x, true
		}
	}
	return interval{}, false
}

func (r *ranges) add(added interval) {
	r.mu.Lock()
	defer r.mu.Unlock()
	merged := added
	r.list = slices.DeleteFunc(r.list, func(x interval) bool {
		if x.to < added.from || added.to < x.from {
			return false
		}
		merged.from = min(merged.from, x.from)
		if x.to > merged.to {
			merged.to, merged.next = x.to, x.next
		}
		return true
	})
	if len(r.list) == rangesMax {
		r.list = slices.Delete(r.list, 0, 1)
	}
	r.list = append(r.list, merged)
}

// extent returns the smallest interval that includes all others.
func (r *ranges) extent() (from, to int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, x := range r.list {
		if i == 0 || x.from < from {
			from = x.from
		}
		to = max(to, x.to)
	}
	return from, to
}

func (r *ranges) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = nil
}
