package catalog

import (
	"cairn/engine/kafka/settings"
)

// Topic is a topic's metadata from the replicated tree. It is immutable, including everything that
// it refers to.
type Topic struct {
	Name string
	ID   UUID
	// Partitions is indexed by partition number.
	Partitions []*Partition
	// AutoReplication is set if the topic has no explicit replication factor. The controller then
	// adds replicas as nodes join, up to three.
	AutoReplication bool
	// ManuallyAssigned is set if the replicas of any partition were assigned manually. Automatic
	// rebalancing leaves such a topic alone.
	ManuallyAssigned bool
	// Deleting is set if the topic is marked for deletion. Brokers then delete its replicas, and
	// clients are told that it does not exist.
	Deleting bool
	// Overrides holds the settings that are set on the topic, or nil if there are none.
	Overrides map[string]string
	// Settings holds the topic's effective settings on this broker, from its overrides, the
	// broker's settings and the defaults.
	Settings *settings.Topic
	// Version is the version of the topic's znode.
	Version int32
	// PartitionsNode reports whether the parent of the partitions' znodes exists.
	PartitionsNode bool
}

// Internal reports whether the topic is one of Kafka's own.
func (t *Topic) Internal() bool { return IsInternal(t.Name) }

// Partition returns partition number p, or nil if the topic has no such partition.
func (t *Topic) Partition(p int32) *Partition {
	if p < 0 || int(p) >= len(t.Partitions) {
		return nil
	}
	return t.Partitions[p]
}

// ReplicationFactor returns the number of replicas of the first partition, which is what Kafka's
// tools show. During a reassignment it returns the target number.
func (t *Topic) ReplicationFactor() int {
	if len(t.Partitions) == 0 {
		return 0
	}
	return len(t.Partitions[0].Target())
}
