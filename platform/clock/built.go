package clock

import (
	"runtime/debug"
	"time"
)

// Built returns the commit time of this binary's source, or zero if it is unknown. A wall clock
// that shows an earlier time is certainly wrong.
func Built() time.Time {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.time" {
				t, _ := time.Parse(time.RFC3339, s.Value) // zero if the value does not parse
				return t
			}
		}
	}
	return time.Time{}
}
