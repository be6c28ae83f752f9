package zkserver

import (
	"bufio"
	"io"
	"sync"
)

// pooledBytes is the initial capacity of pooled frame buffers. Much larger buffers are not pooled,
// so that a rare large frame does not stay in memory.
const pooledBytes = 8 << 10

var frames = sync.Pool{New: func() any { b := make([]byte, 0, pooledBytes); return &b }}

func takeFrame() []byte { return (*frames.Get().(*[]byte))[:0] }

// giveFrame returns a buffer to the pool. The caller must not use the buffer afterwards.
func giveFrame(b []byte) {
	if cap(b) < pooledBytes || cap(b) > 4*pooledBytes {
		return
	}
	b = b[:0]
	frames.Put(&b)
}

// readFrame reads length bytes into buf, which it may reallocate. The buffer grows as bytes arrive,
// to at most four times the bytes received, so a false length cannot force a large allocation.
func readFrame(r *bufio.Reader, buf []byte, length int) ([]byte, error) {
	buf = buf[:0]
	for len(buf) < length {
		if len(buf) == cap(buf) {
			grown := make([]byte, len(buf), min(max(4*cap(buf), pooledBytes), max(length, pooledBytes)))
			copy(grown, buf)
			buf = grown
		}
		end := min(cap(buf), length)
		n, err := io.ReadFull(r, buf[len(buf):end])
		buf = buf[:len(buf)+n]
		if err != nil {
			return buf, err
		}
	}
	return buf, nil
}
