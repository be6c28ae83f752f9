package backupfile

import (
	"errors"
	"os"
	"sync/atomic"
	"syscall"
)

// The buffers of a writeBehind. Go aligns allocations of this size to pages, as direct I/O requires.
const (
	writeBuffers     = 6
	writeBufferBytes = 2 << 20
)

// flushBytes is how much is written between two flushes, if the file system has no direct I/O.
const flushBytes = 16 << 20

// writeBehind writes to an empty file on a goroutine of its own, so that the disk works while the next
// records are encrypted.
//
// It uses direct I/O if the file system supports that. A backup is not read again soon, and in the page
// cache it would displace the records that a node on the same machine serves. Filling the page cache
// also takes about as much CPU time as the encryption.
type writeBehind struct {
	file   *os.File
	direct bool // used only by the goroutine

	filled, free chan []byte
	done         chan struct{}
	failed       atomic.Pointer[error]

	buffer  []byte
	written int64 // bytes passed to Write
}

// newWriteBehind starts the goroutine. The caller must call finish.
func newWriteBehind(file *os.File) *writeBehind {
	w := &writeBehind{file: file, filled: make(chan []byte, writeBuffers), free: make(chan []byte, writeBuffers), done: make(chan struct{})}
	for range writeBuffers {
		w.free <- nil // allocated on first use
	}
	go w.run()
	return w
}

// Write implements io.Writer. An error may be that of an earlier write.
func (w *writeBehind) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		if w.buffer == nil {
			if w.buffer = <-w.free; w.buffer == nil {
				w.buffer = make([]byte, 0, writeBufferBytes)
			}
		}
		n := min(len(rest), writeBufferBytes-len(w.buffer))
		w.buffer, rest = append(w.buffer, rest[:n]...), rest[n:]
		if len(w.buffer) == writeBufferBytes {
			w.filled <- w.buffer
			w.buffer = nil
		}
	}
	w.written += int64(len(p))
	if err := w.failed.Load(); err != nil {
		return 0, *err
	}
	return len(p), nil
}

// finish writes the rest, and flushes the file.
func (w *writeBehind) finish() error {
	if w.buffer != nil {
		w.filled <- w.buffer
	}
	close(w.filled)
	<-w.done
	if err := w.failed.Load(); err != nil {
		return *err
	}
	return w.file.Sync()
}

func (w *writeBehind) run() {
	defer close(w.done)
	w.direct = w.setFlags(directIO) == nil
	position := int64(0)
	for b := range w.filled {
		if w.failed.Load() == nil {
			if err := w.writeAt(b, position); err != nil {
				w.failed.Store(&err)
			}
		}
		position += int64(len(b))
		w.free <- b[:0]
	}
}

func (w *writeBehind) writeAt(b []byte, position int64) error {
	if w.direct && len(b) == writeBufferBytes {
		if _, err := w.file.WriteAt(b, position); !errors.Is(err, syscall.EINVAL) {
			return err
		}
	}
	if w.direct { // this is the short last buffer, or the file system has rejected the direct write
		if err := w.setFlags(0); err != nil {
			return err
		}
		w.direct = false
	}
	if _, err := w.file.WriteAt(b, position); err != nil || (position+writeBufferBytes)%flushBytes != 0 {
		return err
	}
	return w.file.Sync()
}
