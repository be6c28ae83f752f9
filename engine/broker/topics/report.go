package topics

import (
	"cairn/engine/broker/replica"
	"cairn/engine/kafka/catalog"
)

// Epoch is the highest leader epoch in the log of an open partition, or -1 if the log is empty.
type Epoch struct {
	Topic     catalog.UUID
	Partition int32
	Epoch     int32
	// Directory is the id of the log directory that holds the log. It is set only if the cluster
	// metadata does not name a directory for this replica yet.
	Directory catalog.UUID
	Bytes     int64 // size of the log
	// End is the log end offset, and LastEpoch the leader epoch of the last record, or -1. Leading is
	// true if the replica accepts appends.
	End       int64
	LastEpoch int32
	Leading   bool
}

// Epochs returns an entry for each open partition. The controller uses the entries to compare logs
// and to choose higher leader epochs, and stores the directories in the metadata.
func (t *Topics) Epochs() []Epoch {
	var list []Epoch
	s := t.catalog.Current()
	t.All(func(r *replica.Replica) {
		v := r.View()
		log, topic, index := v.Log, catalog.UUID(r.TopicID()), r.TopicPartition().Partition
		e := Epoch{Topic: topic, Partition: index, Epoch: log.LatestEpoch(), Bytes: log.Size(), End: v.End, LastEpoch: v.Position().LastEpoch, Leading: v.Leader}
		if named := s.TopicByID(topic); named != nil && named.Partition(index) != nil && named.Partition(index).Directory(t.broker).Reserved() {
			e.Directory = catalog.UUID(log.Dir().ID())
		}
		list = append(list, e)
	})
	return list
}
