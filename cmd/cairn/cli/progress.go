package cli

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"cairn/platform/terminal"
)

// progressMeter shows the progress of a long transfer on standard error. On a terminal it updates one
// line. Elsewhere it writes a line at the start, at the end, and at intervals.
type progressMeter struct {
	w        io.Writer
	activity string
	terminal bool

	mu      sync.Mutex // protects the fields below; the HTTP client reports progress from its own goroutine
	bytes   int64
	done    float64
	shownAt time.Time
	over    bool
}

// NewProgressMeter starts a meter. It shows nothing with --quiet or --json.
func NewProgressMeter(c *cobra.Command, activity string) *progressMeter {
	return NewProgressMeterAt(c, activity, 0, 0)
}

// NewProgressMeterAt is like NewProgressMeter, for work that has already begun.
func NewProgressMeterAt(c *cobra.Command, activity string, bytes int64, done float64) *progressMeter {
	m := &progressMeter{w: c.ErrOrStderr(), activity: activity}
	if quiet, _ := c.Flags().GetBool("quiet"); quiet || NewPrinter(c).JSON {
		m.w = io.Discard
	}
	if f, ok := m.w.(*os.File); ok {
		m.terminal = terminal.Is(f)
	}
	m.Update(bytes, done)
	return m
}

// Update reports the bytes transferred so far, and the fraction of the work that is done.
func (m *progressMeter) Update(bytes int64, done float64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	interval := 5 * time.Second
	if m.terminal {
		interval = 200 * time.Millisecond
	}
	m.bytes, m.done = bytes, min(done, 0.99) // only finish shows 100%
	if !m.over && time.Since(m.shownAt) >= interval {
		m.show()
	}
}

// Finish ends the meter, and shows the work as complete if err is nil.
func (m *progressMeter) Finish(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.over = true; err == nil {
		m.done = 1
		m.show()
	}
	if m.terminal {
		_, _ = fmt.Fprintln(m.w)
	}
}

func (m *progressMeter) show() {
	line := fmt.Sprintf("%s: %d%%", m.activity, int(100*m.done))
	if m.bytes > 0 {
		line += " (" + Size(m.bytes) + ")"
	}
	format := "%s\n"
	if m.terminal {
		format = "\r%s   " // a larger unit shortens the line
	}
	m.shownAt = time.Now()
	_, _ = fmt.Fprintf(m.w, format, line)
}
