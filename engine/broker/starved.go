package broker

import (
	"time"

	"cairn/engine/broker/replica"
)

// Starved returns for how long writes have waited for all followers of a partition that this broker
// leads, while no follower of any of its partitions has made progress. now is the monotonic time.
// Starved does not wait for the disk.
func (b *Broker) Starved(now time.Duration) time.Duration {
	since, lastProgress := now, time.Duration(0)
	b.topics.All(func(r *replica.Replica) {
		starvedSince, progressAt := r.Replication()
		if starvedSince != 0 {
			since = min(since, starvedSince)
		}
		lastProgress = max(lastProgress, progressAt)
	})
	return max(now-max(since, lastProgress), 0)
}
