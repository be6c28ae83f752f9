package transform

import (
	"time"

	"cairn/engine/internal/services/connect/ledger"
	"cairn/engine/internal/services/connect/task"
)

// crashNoteTime is how long a crash of the child is mentioned, and keeps further ones out of the log.
const crashNoteTime = time.Minute

// crashes is the history of a task's crashed children. It is pure, and its times are monotonic.
type crashes struct {
	count        int64
	reason       string // of the last one
	last, logged time.Duration
	// streak counts the crashes in quick succession before the last one.
	streak   int
	failures ledger.Failures
}

// add records a crash. It returns the argument for task.Backoff, and whether to log the crash. If a
// record is to blame, the next child gets past it, and a delay would only hold up the other records.
func (c *crashes) add(now time.Duration, reason string, blamed bool) (retries int, log bool) {
	if c.streak++; blamed || c.count == 0 || now-c.last >= 2*crashNoteTime {
		c.streak = 0
	}
	if log = c.count == 0 || now-c.logged >= crashNoteTime; log {
		c.logged = now
	}
	c.count, c.reason, c.last = c.count+1, reason, now
	c.failures.Add(now)
	return c.streak, log
}

func (c *crashes) findings(now time.Duration) []task.Finding {
	switch _, looping := c.failures.Looping(now); {
	case looping:
		return []task.Finding{{
			Code: codeCrashLoop, Bad: true,
			Text: "its child process keeps crashing: " + c.reason + "; correct the steps, lower max_keys, or provide more memory",
		}}
	case c.count > 0 && now-c.last < crashNoteTime:
		return []task.Finding{{Code: codeCrash, Text: "its child process was restarted in the last minute: " + c.reason}}
	}
	return nil
}
