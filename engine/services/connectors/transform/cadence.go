package transform

import (
	"time"

	"cairn/engine/services/connect/task"
	"cairn/platform/clock"
)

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

// cadence decides when a session commits. Its times are monotonic, and 0 before the first event.
type cadence struct {
	committed, read time.Duration // the latest commit and input
	shared          time.Duration // the first shared commit that the session's interval allows
	// backlog is true if a fetch since the latest commit has not reached the end of the input.
	backlog bool
}

// onCommit records a commit, after which the next one must wait for the interval.
func (c *cadence) onCommit(now clock.Now, interval time.Duration) {
	c.committed, c.shared, c.backlog = now.Mono, task.NextSharedCommit(now, interval), false
}

// share postpones the earliest time of a commit to the shared one. A record after a pause does not wait,
// because that time has passed.
func (c *cadence) share(earliest time.Duration) time.Duration {
	if c.backlog {
		return earliest
	}
	return max(earliest, c.shared)
}

// due returns when a session should commit the given number of input records, but not before earliest.
func (c *cadence) due(earliest time.Duration, records int64, output bool) time.Duration {
	if output || c.committed == 0 || records >= trickleRecordsMax {
		return earliest
	}
	return max(earliest, min(c.read+tricklePause, c.committed+trickleAgeMax))
}
