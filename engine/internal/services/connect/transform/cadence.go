package transform

import "time"

// A commit without output only saves work after a restart, but costs each replica four flushes. So a
// trickle of records that open windows absorb, or that a filter drops, shares the next commit.
const (
	// trickleRecordsMax is the number of uncommitted records from which the input is no trickle.
	trickleRecordsMax = 256
	// tricklePause is the time without input that ends a trickle.
	tricklePause = 2 * time.Second
	// trickleAgeMax is how long after the previous commit a trickle is committed anyway.
	trickleAgeMax = 10 * time.Second
)

// cadence holds the monotonic times of a session's latest commit and input. They are 0 before the first.
type cadence struct{ committed, read time.Duration }

// due returns when a session should commit the given number of input records, but not before earliest.
func (c cadence) due(earliest time.Duration, records int64, output bool) time.Duration {
	if output || c.committed == 0 || records >= trickleRecordsMax {
		return earliest
	}
	return max(earliest, min(c.read+tricklePause, c.committed+trickleAgeMax))
}
