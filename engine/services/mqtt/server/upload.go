package server

import (
	"context"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"cairn/engine/services/mqtt/packet"
)

// A packet that exceeds the reader's buffer is an upload, which gets its own memory:
//
//  1. The first freeBytes are not accounted for.
//  2. The memory doubles as bytes arrive, from buffers.growing. So a header alone holds nothing.
//  3. If that is used up, the upload waits until a reserve has its whole size, which rules out a
//     deadlock. Uploads up to mediumBytes have their own reserve.
//  4. An upload that stalls while others wait for its reserve loses its connection.
const (
	freeBytes, mediumBytes = 4 << 10, 64 << 10
	// stallTimeout is how long the next burstBytes of an upload may take, and contendedSeconds is
	// that limit in step 4.
	stallTimeout     = 30 * time.Second
	contendedSeconds = 5
)

// reserve is memory for whole uploads.
type reserve struct {
	*semaphore.Weighted
	waiting atomic.Int32
}

type upload struct {
	*reader
	data    []byte
	grown   int64        // taken from buffers.growing
	silence atomic.Int32 // seconds since the latest progress, in step 4
	evicted atomic.Bool
}

func (r *reader) forwardLarge(ctx context.Context, size int, send func([]byte)) error {
	u := &upload{reader: r, data: r.unread}
	defer u.releaseGrown()
	err := u.extend(min(size, max(len(u.data), freeBytes)))
	for err == nil && len(u.data) < size {
		next := min(2*len(u.data), size)
		if !r.buffers.growing.TryAcquire(int64(next) - u.grown) {
			break
		}
		u.grown, err = int64(next), u.extend(next)
	}
	if from := &r.buffers.medium; err == nil && len(u.data) < size {
		if size > mediumBytes {
			from = &r.buffers.large
		}
		if err := from.take(ctx, int64(size)); err != nil {
			return err
		}
		defer from.Release(int64(size))
		u.releaseGrown()
		err = u.finish(from, size)
	}
	if r.unread, r.busy = nil, false; err == nil {
		send(u.data)
	}
	return err
}

func (r *reserve) take(ctx context.Context, bytes int64) error {
	if r.TryAcquire(bytes) {
		return nil
	}
	r.waiting.Add(1)
	defer r.waiting.Add(-1)
	return r.Acquire(ctx, bytes)
}

func (u *upload) releaseGrown() {
	u.buffers.growing.Release(u.grown)
	u.grown = 0
}

// extend reads until the upload has this size.
func (u *upload) extend(size int) error {
	data := make([]byte, size)
	rest := data[copy(data, u.data):]
	u.data = data
	for part := range slices.Chunk(rest, burstBytes) {
		if u.conn.SetReadDeadline(time.Now().Add(stallTimeout)); u.evicted.Load() {
			return packet.Busy
		}
		if _, err := io.ReadFull(u.conn, part); err != nil {
			return err
		}
		u.silence.Store(0)
	}
	return nil
}

// finish is extend under the rule of step 4.
func (u *upload) finish(from *reserve, size int) error {
	var watching sync.WaitGroup
	done := make(chan struct{})
	watching.Go(func() {
		for u.silence.Load() < contendedSeconds || from.waiting.Load() == 0 {
			select {
			case <-time.After(time.Second):
				u.silence.Add(1)
			case <-done:
				return
			}
		}
		u.evicted.Store(true)
		u.conn.SetReadDeadline(time.Now())
	})
	err := u.extend(size)
	close(done)
	if watching.Wait(); u.evicted.Load() {
		return packet.Busy
	}
	return err
}
