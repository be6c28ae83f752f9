package replica

import (
	"slices"
	"time"
)

// ageInterval is how long appended records count as recent, at least; it is twice as long at most.
// Fetches of recent records are not verified (seglog.Recent).
const ageInterval = 200 * time.Millisecond

// aging are the replicas of a shard that have recent records. Without any it needs no timer.
type aging struct {
	replicas []*Replica
	due      time.Duration
}

// watch is called after each step that has touched a replica.
func (a *aging) watch(r *Replica, now time.Duration) {
	o := &r.own
	if o.aging || o.log.Recent.From() == o.state.End() {
		return
	}
	if len(a.replicas) == 0 {
		a.due = now + ageInterval
	}
	o.aging, a.replicas = true, append(a.replicas, r)
}

// step ages the logs when that is due. It returns the earlier of its next turn and wake, where 0
// means never.
func (a *aging) step(now, wake time.Duration) time.Duration {
	if now >= a.due {
		a.due = now + ageInterval
		a.replicas = slices.DeleteFunc(a.replicas, func(r *Replica) bool {
			o := &r.own
			o.log.Recent.Age(o.state.End())
			o.aging = o.log.Recent.From() != o.state.End()
			return !o.aging
		})
	}
	if len(a.replicas) == 0 || wake != 0 && wake < a.due {
		return wake
	}
	return a.due
}
