package broker

// Traffic returns topics.Topics.Traffic.
func Traffic(b *Broker) (receivedBytes, receivedRecords, sentBytes int64) { return b.topics.Traffic() }
