package task

import (
	"time"

	"cairn/platform/clock"
)

// With a target life for flash, tasks write their progress at multiples of sharedInterval on the wall
// clock. Their writes then share the commits of the brokers' journals and of the raft log. A wrong clock
// only loses the sharing.
//
// The brokers could instead hold each write until a client commits. But a transaction has four writes in
// a row, and a record may have to wait for two transactions, so that delay would have no useful bound.
const sharedInterval = 5 * time.Second

// SharesCommits reports whether the task should wait for NextSharedCommit while it has no backlog. A user
// opts out by setting the task's own interval, which has the given name.
func (e *Env) SharesCommits(intervalSetting string) bool {
	return !e.Config.Has(intervalSetting) && e.HasTargetLife != nil && e.HasTargetLife()
}

// NextSharedCommit returns the monotonic time of the first shared commit after a pause that begins now.
func NextSharedCommit(now clock.Now, pause time.Duration) time.Duration {
	end := now.Wall.Add(pause)
	return now.Mono + pause + end.Truncate(sharedInterval).Add(sharedInterval).Sub(end)
}
