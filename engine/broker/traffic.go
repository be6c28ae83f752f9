package broker

import "cairn/engine/broker/replica"

// Traffic returns the sum of the counters of the broker's open replicas. The sums shrink when a
// replica is deleted.
func Traffic(b *Broker) (receivedBytes, receivedRecords, sentBytes int64) {
	b.topics.All(func(r *replica.Replica) {
		c := r.Counts()
		receivedBytes, receivedRecords, sentBytes = receivedBytes+c.AppendedBytes, receivedRecords+c.AppendedRecords, sentBytes+c.ReadBytes
	})
	return receivedBytes, receivedRecords, sentBytes
}
