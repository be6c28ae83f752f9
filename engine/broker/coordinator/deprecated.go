package coordinator

import "cairn/engine/kafka/catalog"

// PartitionFor returns the partition that a group id or transactional id belongs to, in an internal
// topic with count partitions. It returns -1 if count is not positive.
//
// Deprecated: use [catalog.Topic.PartitionFor].
func PartitionFor(id string, count int32) int32 {
	topic := catalog.Topic{Partitions: make([]*catalog.Partition, max(count, 0))}
	return topic.PartitionFor(id)
}
