package child

import (
	"time"

	"cairn/engine/services/connect/ledger"
)

// crashNoteTime is how long a crash of the child is mentioned, and keeps further ones out of the log.
const crashNoteTime = time.Minute

// Crashes is the history of a task's crashed children. It is pure, and its times are monotonic.
type Crashes struct {
	Count        int64
	Reason       string // of the last one
	last, logged time.Duration
	// streak counts the crashes in quick succession before the last one.
	streak   int
	failures ledger.Failures
}

// Add records a crash. It returns the argument for task.Backoff, and whether to log the crash. If a
// record is to blame, the next child gets past it, and a delay would only hold up the other records.
func (c *Crashes) Add(now time.Duration, reason string, blamed bool) (retries int, log bool) {
	if c.streak++; blamed || c.Count == 0 || now-c.last >= 2*crashNoteTime {
		c.streak = 0
	}
	if log = c.Count == 0 || now-c.logged >= crashNoteTime; log {
		c.logged = now
	}
	c.Count, c.Reason, c.last = c.Count+1, reason, now
	c.failures.Add(now)
	return c.streak, log
}

// State reports whether a child has crashed in the last minute, and whether children keep crashing.
func (c *Crashes) State(now time.Duration) (recent, looping bool) {
	_, looping = c.failures.Looping(now)
	return c.Count > 0 && now-c.last < crashNoteTime, looping
}
