// Package logtap keeps the latest lines of a node's own log, so that a connector can store them. It
// wraps the node's slog.Handler. Logging never waits for a reader: a reader that falls behind loses
// the oldest lines, and is told how many.
//
// It starts no goroutine.
package logtap

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"cairn/engine/base/limits"
	"cairn/platform/observe"
)

// lineOverhead is about the memory of a Line without its text.
const lineOverhead = 64

// Line is one line of the log.
type Line struct {
	Time time.Time
	// Text is in the format of slog.TextHandler, without the time. It must not be modified.
	Text []byte
}

// Tap holds the latest lines at level Info and above. It is safe for concurrent use.
type Tap struct {
	mu      sync.Mutex // protects the fields below; nothing is called while it is held
	lines   []Line
	bytes   int
	first   int64            // the number of lines before lines[0]
	next    map[string]int64 // by reader
	changed chan struct{}    // closed at the next line; nil if no reader waits
}

// handler passes each record to the node's handler, and to one that formats it for the tap.
type handler struct {
	slog.Handler
	text slog.Handler
	tap  *Tap
}

// Observer returns an observer with the same metrics, whose logger also writes to a new Tap.
func Observer(o *observe.Observer) *observe.Observer {
	if o == nil {
		return nil
	}
	return &observe.Observer{Log: wrap(o.Log), Metrics: o.Metrics}
}

func wrap(log *slog.Logger) *slog.Logger {
	t := &Tap{}
	return slog.New(&handler{log.Handler(), slog.NewTextHandler((*sink)(t), nil), t})
}

// Of returns the Tap of a logger that is derived from that of Observer, or nil.
func Of(log *slog.Logger) *Tap {
	if h, ok := log.Handler().(*handler); ok {
		return h.tap
	}
	return nil
}

// Handle implements slog.Handler.
func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelInfo {
		timeless := r
		timeless.Time = time.Time{}
		_ = h.text.Handle(ctx, timeless) // the sink never fails
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &handler{h.Handler.WithAttrs(slices.Clone(attrs)), h.text.WithAttrs(attrs), h.tap}
}

// WithGroup implements slog.Handler.
func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.Handler.WithGroup(name), h.text.WithGroup(name), h.tap}
}

// sink receives one formatted line in each write.
type sink Tap

// Write implements io.Writer.
func (t *sink) Write(text []byte) (int, error) {
	line := Line{time.Now(), bytes.Clone(bytes.TrimSuffix(text[:min(len(text), limits.NodeLogBytes/2)], []byte("\n")))}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines, t.bytes = append(t.lines, line), t.bytes+len(line.Text)+lineOverhead
	for t.bytes > limits.NodeLogBytes {
		t.bytes -= len(t.lines[0].Text) + lineOverhead
		t.lines[0], t.lines, t.first = Line{}, t.lines[1:], t.first+1
	}
	if t.changed != nil {
		close(t.changed)
		t.changed = nil
	}
	return len(text), nil
}

// Lines returns the lines that the tap holds.
func (t *Tap) Lines() []Line {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.lines)
}

// Read waits for the lines that the named reader has not read yet, and returns none if the context
// ends first. A new reader starts at the oldest line. missed counts the lines that a known reader has
// lost.
func (t *Tap) Read(ctx context.Context, reader string) (lines []Line, missed int64) {
	for {
		t.mu.Lock()
		if t.next == nil {
			t.next = map[string]int64{}
		}
		next, known := t.next[reader]
		if known {
			missed = max(t.first-next, 0)
		}
		lines, t.next[reader] = slices.Clone(t.lines[max(next-t.first, 0):]), t.first+int64(len(t.lines))
		if t.changed == nil {
			t.changed = make(chan struct{})
		}
		changed := t.changed
		t.mu.Unlock()
		if len(lines) > 0 {
			return lines, missed
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, 0
		}
	}
}
