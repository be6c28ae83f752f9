// Package logwriter keeps a blocked log destination from blocking the node. The log may be a file on
// a stalled disk, or a pipe to a program that writes to that disk, and every event loop logs.
//
// It has a goroutine only while a write is in progress.
package logwriter

import (
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	// waitMax is how long a caller waits for its line. It is well below raft's election timeout.
	waitMax = 50 * time.Millisecond
	// flushMax is how long Flush waits.
	flushMax = 2 * time.Second
	// queuedBytesMax is the size of the queue from which lines are dropped.
	queuedBytesMax = 256 << 10
)

// Writer writes lines in order. While the destination keeps up, a line is written before Write
// returns, so that a crash does not lose it. Otherwise lines are queued, and then dropped and counted.
type Writer struct {
	out io.Writer

	mu      sync.Mutex // protects the fields below; not held during a write
	queued  []byte
	dropped int
	drained chan struct{} // closed when the queue is empty again; nil while it is
}

// New returns a Writer to out.
func New(out io.Writer) *Writer { return &Writer{out: out} }

// Write implements io.Writer, and never fails.
func (w *Writer) Write(line []byte) (int, error) {
	w.mu.Lock()
	if len(w.queued) < queuedBytesMax {
		w.queued = append(w.queued, line...)
	} else {
		w.dropped++
	}
	idle := w.drained == nil
	if idle {
		w.drained = make(chan struct{})
		go w.drain()
	}
	w.mu.Unlock()
	if idle {
		w.wait(waitMax)
	}
	return len(line), nil
}

// Flush waits for the queued lines, and reports whether they were written in time.
func (w *Writer) Flush() bool { return w.wait(flushMax) }

func (w *Writer) wait(limit time.Duration) bool {
	w.mu.Lock()
	drained := w.drained
	w.mu.Unlock()
	if drained == nil {
		return true
	}
	select {
	case <-drained:
		return true
	case <-time.After(limit):
		return false
	}
}

func (w *Writer) drain() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.queued) > 0 {
		lines := w.queued
		if w.dropped > 0 {
			lines = fmt.Appendf(lines, "time=%s level=WARN msg=\"log lines were dropped because the log's destination was blocked\" lines=%d\n",
				time.Now().Format(time.RFC3339), w.dropped)
		}
		w.queued, w.dropped = nil, 0
		w.mu.Unlock()
		_, _ = w.out.Write(lines) // there is nowhere to report an error
		w.mu.Lock()
	}
	close(w.drained)
	w.drained = nil
}
