package uplink

import (
	"time"

	"cairn/engine/services/connect/task"
)

// linger times the requests of a task without a backlog.
type linger struct {
	sharedCommit time.Duration // monotonic; see task.NextSharedCommit
}

// next returns how long to gather records after the first new one. The linger follows a shared commit,
// so that it includes what the transforms have written then. A downlink does not wait for that, because
// it would have to fetch the first records twice.
func (l *linger) next(env *task.Env, src *source, stateBytes int) time.Duration {
	lingers, now := min(1+stateBytes/stateBytesPerLinger, lingersMax), env.Clock.Now()
	pause := env.Config.Duration("linger.ms") * time.Duration(lingers)
	if !src.Metered && env.SharesCommits("linger.ms") {
		for s := range src.stashes {
			src.drop(s) // otherwise the next round would end with the records that are known now
		}
		pause += max(l.sharedCommit-now.Mono, 0)
		l.sharedCommit = task.NextSharedCommit(now, pause)
	}
	return pause
}
