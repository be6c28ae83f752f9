package records

import (
	"context"
	"runtime"
	"sync"
	"time"

	"cairn/engine/kafka/batch"
)

// Readers bounds the memory of a node's reads, by limiting how many run at once. No caller may hold
// its Reader while it waits for an HTTP client, so a slow client cannot block the others.
type Readers struct {
	slots chan struct{}
	// buffers keeps *buffers between the requests of a search. The garbage collector frees them when
	// they are no longer used.
	buffers sync.Pool
	garbage collector
}

// buffers is the memory that a Reader reuses.
type buffers struct {
	streamer batch.Streamer
	frame    []byte // the last fetch response
}

func (b *buffers) reader(t *Topic) *Reader {
	return &Reader{topic: t, frame: &b.frame, streamer: &b.streamer, decoding: decoding{schemas: t.Schemas, assumption: t.Assumption, topic: t.Name}}
}

// NewReaders returns Readers that run up to n reads at once.
func NewReaders(n int) *Readers {
	return &Readers{
		slots: make(chan struct{}, n), buffers: sync.Pool{New: func() any { return new(buffers) }}, garbage: collector{collect: runtime.GC, live: liveHeapBytes},
	}
}

// Use waits for its turn, and calls f with a Reader that is valid until f returns.
func (rs *Readers) Use(ctx context.Context, t *Topic, f func(*Reader) error) error {
	select {
	case rs.slots <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-rs.slots }()
	b := rs.buffers.Get().(*buffers)
	defer rs.buffers.Put(b)
	began := time.Now()
	rd := b.reader(t)
	rd.garbage = &rs.garbage
	err := f(rd)
	rs.garbage.afterRead(time.Since(began))
	return err
}
