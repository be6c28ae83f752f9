package backupfile

import "io"

// The buffers of a readAhead.
const (
	readAheadBuffers     = 8
	readAheadBufferBytes = 256 << 10
)

// readAhead reads from its source on a goroutine of its own. The node can then fetch the next records
// while the previous ones are encrypted and written.
type readAhead struct {
	filled chan []byte // closed after the source's first error
	free   chan []byte
	err    error // that error; valid once filled is closed

	buffer, unread []byte
}

// newReadAhead starts reading. The goroutine ends at the source's first error, or soon after stop is
// called and the source is closed.
func newReadAhead(source io.Reader) (r *readAhead, stop func()) {
	r = &readAhead{filled: make(chan []byte, readAheadBuffers), free: make(chan []byte, readAheadBuffers)}
	for range readAheadBuffers {
		r.free <- make([]byte, readAheadBufferBytes)
	}
	go func() {
		defer close(r.filled)
		for b := range r.free {
			size := 0
			for size < len(b) && r.err == nil {
				var n int
				n, r.err = source.Read(b[size:])
				size += n
			}
			if r.filled <- b[:size]; r.err != nil {
				return
			}
		}
	}()
	return r, func() { close(r.free) }
}

// Read implements io.Reader.
func (r *readAhead) Read(p []byte) (int, error) {
	for len(r.unread) == 0 {
		if r.buffer != nil {
			r.free <- r.buffer[:cap(r.buffer)]
		}
		var ok bool
		if r.buffer, ok = <-r.filled; !ok {
			return 0, r.err
		}
		r.unread = r.buffer
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}
