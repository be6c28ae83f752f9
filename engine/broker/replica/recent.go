package replica

import (
	"slices"
	"time"
)

// ageInterval is the minimum time for which appended records count as recent; the maximum is twice
// that. Fetches do not verify the checksums of recent records (seglog.Recent).
const ageInterval = 200 * time.Millisecond

// aging tracks the replicas that have recently appended records, which fetches serve without
// verification, and ends that status after a while. It needs no timer while there are no such
// replicas.
type aging struct {
	replicas []*Replica
	due      time.Duration
}

// watch starts tracking a replica if it has recently appended records. It is called after each
// batch of messages that involved the replica.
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

// step calls seglog.Recent.Age on the tracked logs if ageInterval has elapsed. It returns the next
// wake-up time: the earlier of the wake argument and its own deadline. 0 means never.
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
