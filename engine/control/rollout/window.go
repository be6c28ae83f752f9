package rollout

import (
	"fmt"
	"strings"
	"time"
)

const day = 24 * time.Hour

// Window is the time of day at which a node may begin its update. The zero value is always open.
type Window struct {
	start  time.Time
	length time.Duration
}

// ParseWindow parses a window such as 02:00-04:00+01:00 or 23:00-01:00Z. The empty text is the zero
// value.
func ParseWindow(text string) (Window, error) {
	if text == "" {
		return Window{}, nil
	}
	from, to, _ := strings.Cut(text, "-")
	end, badEnd := time.ParseInLocation("15:04Z07:00", to, time.UTC)
	start, badStart := time.ParseInLocation("15:04", from, end.Location())
	if badStart != nil || badEnd != nil || start.Equal(end) {
		return Window{}, fmt.Errorf("%.40q is not a maintenance window: give two different times and their offset from UTC, such as 02:00-04:00+01:00", text)
	}
	return Window{start, (end.Sub(start) + day) % day}, nil
}

// Open reports whether a time is in the window.
func (w Window) Open(at time.Time) bool {
	sinceStart := time.Duration((at.Unix()-w.start.Unix())%int64(day/time.Second)) * time.Second
	return w.length == 0 || sinceStart < w.length
}
