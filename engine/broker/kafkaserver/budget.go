package kafkaserver

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// budget limits the memory of in-flight requests and unsent responses across all connections.
//
//   - Before a connection reads a request, it waits in a FIFO queue until enough memory is free.
//   - Memory that must be allocated in any case, such as a response, is charged without waiting.
//     The queued connections then wait longer.
//   - Requests that already hold memory and need more go ahead of new requests, because the new
//     requests may be waiting for the memory that the older ones hold.
type budget struct {
	now func() time.Duration // the clock that measures waiting times

	mu    sync.Mutex // protects the fields below; nothing is called while it is held
	max   int64
	extra int64        // allowed beyond max; see extend
	used  atomic.Int64 // may be read without mu
	line  []*reservation
	more  []*reservation // waiting requests that already hold memory; they go first
	waits int64          // number of waits, for the metrics
}

// reservation is a queued request for n bytes.
type reservation struct {
	n       int64
	granted chan struct{}
}

// take acquires n bytes, waiting in arrival order until they are available, and returns the time
// spent waiting. It fails if the done channel is closed first, or if n exceeds the whole budget.
func (b *budget) take(n int64, done <-chan struct{}) (waited time.Duration, ok bool) {
	return b.queue(&b.line, n, done)
}

// takeMore acquires n more bytes for a caller that already holds memory. Two such callers can each
// wait for the other's memory, so the caller must close the done channel after a timeout.
func (b *budget) takeMore(n int64, done <-chan struct{}) (waited time.Duration, ok bool) {
	return b.queue(&b.more, n, done)
}

func (b *budget) queue(line *[]*reservation, n int64, done <-chan struct{}) (waited time.Duration, ok bool) {
	b.mu.Lock()
	if n > b.max {
		b.mu.Unlock()
		return 0, false
	}
	if len(b.more) == 0 && len(*line) == 0 && b.used.Load()+n <= b.max+b.extra { // fast path, without an allocation
		b.used.Add(n)
		b.mu.Unlock()
		return 0, true
	}
	p := &reservation{n: n, granted: make(chan struct{})}
	*line = append(*line, p)
	b.admit() // p may be granted at once, because takeMore callers go ahead of new requests
	b.waits++
	b.mu.Unlock()
	began := b.now()
	select {
	case <-p.granted:
		return b.now() - began, true
	case <-done:
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if i := slices.Index(*line, p); i >= 0 {
		*line = slices.Delete(*line, i, i+1)
		b.admit()
		return 0, false
	}
	b.used.Add(-n) // the memory was granted just as the wait was canceled: give it back
	b.admit()
	return 0, false
}

// force charges n bytes without waiting, even if that exceeds the budget.
func (b *budget) force(n int64) {
	b.mu.Lock()
	b.used.Add(n)
	b.mu.Unlock()
}

// extend allows n bytes beyond the budget, or beyond its current use if that is higher. It is for
// when the memory in use cannot be freed. 0 ends the extension.
func (b *budget) extend(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.extra = n; n > 0 {
		b.extra += max(b.used.Load()-b.max, 0)
	}
	b.admit()
}

// give releases n bytes.
func (b *budget) give(n int64) {
	if n == 0 {
		return
	}
	b.mu.Lock()
	b.used.Add(-n)
	b.admit()
	b.mu.Unlock()
}

// admit grants queued reservations in order, as long as they fit. b.mu is held.
func (b *budget) admit() {
	for _, line := range [...]*[]*reservation{&b.more, &b.line} {
		for len(*line) > 0 && b.used.Load()+(*line)[0].n <= b.max+b.extra {
			b.used.Add((*line)[0].n)
			close((*line)[0].granted)
			*line = (*line)[1:]
		}
		if len(*line) > 0 {
			return
		}
	}
}

// uncontended reports whether no request waits for memory.
func (b *budget) uncontended() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.line)+len(b.more) == 0
}

// load returns the bytes in use and the number of waits so far.
func (b *budget) load() (used, waits int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used.Load(), b.waits
}

// bufferPool pools buffers for encoded responses. It drops large buffers.
type bufferPool struct{ pool sync.Pool }

const bufferKeepMax = 64 << 10

func (p *bufferPool) get() *[]byte {
	if b, ok := p.pool.Get().(*[]byte); ok {
		return b
	}
	b := make([]byte, 0, 512)
	return &b
}

func (p *bufferPool) put(b *[]byte) {
	if b != nil && cap(*b) <= bufferKeepMax {
		p.pool.Put(b)
	}
}
