package controller

import (
	"time"

	"cairn/engine/kafka/catalog"
)

// PartitionEpoch is a broker's report on one replica's log. Epoch is the log's highest leader
// epoch, or -1 if it is empty.
type PartitionEpoch struct {
	Topic     catalog.UUID `json:"Topic"`
	Partition int32        `json:"Partition"`
	Epoch     int32        `json:"Epoch"`
	// Directory is the id of the replica's log directory. It is set only if the cluster metadata
	// does not record a directory for the replica.
	Directory catalog.UUID `json:"Directory,omitzero"`
	Bytes     int64        `json:"Bytes,omitempty"` // size of the log
	// End is the log end offset, and LastEpoch the leader epoch of the last record, or -1. Leading is
	// true if the replica accepts appends.
	End       int64 `json:"End,omitempty"`
	LastEpoch int32 `json:"LastEpoch,omitempty"`
	Leading   bool  `json:"Leading,omitempty"`
}

// epochs holds, by broker id, each broker's response to Brokers.HighestEpochs, which the controller
// sends after the broker registers. The response lists the highest leader epoch in each of the
// broker's logs, and some log directories.
//
// Only what the cluster metadata lacks is kept: log directories that it does not record, and leader
// epochs higher than the recorded ones. Higher epochs occur only if the metadata was restored from
// an older state.
type epochs map[int32]*brokerEpochs

type brokerEpochs struct {
	brokerEpoch int64
	known       bool // the broker has responded to Brokers.HighestEpochs
	requested   bool // a Brokers.HighestEpochs request is in flight
	above       map[replicaKey]int32
	directories map[replicaKey]catalog.UUID
	logEnds
}

type replicaKey struct {
	topic     catalog.UUID
	partition int32
}

// known reports whether broker b has told the controller the highest leader epochs in its logs
// since it last registered. Until then the broker cannot be elected leader.
func (e epochs) known(b *catalog.Broker) bool {
	r := e[b.ID]
	return r != nil && r.known && r.brokerEpoch == b.Epoch
}

// floor returns the highest leader epoch in a broker's log of a partition, if it is higher than the
// leader epoch in the cluster metadata. Otherwise it returns -1. Electing that broker requires a
// leader epoch above the result.
func (e epochs) floor(broker int32, topic catalog.UUID, partition int32) int32 {
	if r := e[broker]; r != nil {
		if epoch, ok := r.above[replicaKey{topic, partition}]; ok {
			return epoch
		}
	}
	return -1
}

// directory returns the log directory that a broker reported for its replica, or zero.
func (e epochs) directory(broker int32, topic catalog.UUID, partition int32) catalog.UUID {
	if r := e[broker]; r != nil {
		return r.directories[replicaKey{topic, partition}]
	}
	return catalog.ZeroUUID
}

// beginRequest reports whether the controller must now send Brokers.HighestEpochs to broker b, and
// notes that it does. It must ask each time the broker registers, and when a comparison of logs
// wants it.
func (e epochs) beginRequest(b *catalog.Broker, now time.Duration) bool {
	r := e[b.ID]
	if r == nil || r.brokerEpoch != b.Epoch {
		r = &brokerEpochs{brokerEpoch: b.Epoch, logEnds: logEnds{since: now}}
		e[b.ID] = r
	}
	due := !r.requested && (!r.known || (r.wanted && now >= r.requestAt))
	r.requested = r.requested || due
	return due
}

// report stores a broker's response to Brokers.HighestEpochs, which lists the highest leader epoch
// in each of its logs.
func (r *brokerEpochs) report(logs []PartitionEpoch, s *catalog.Snapshot) {
	r.known = true
	r.above, r.directories = nil, nil
	for _, l := range logs {
		if !l.Directory.IsZero() {
			if r.directories == nil {
				r.directories = map[replicaKey]catalog.UUID{}
			}
			r.directories[replicaKey{l.Topic, l.Partition}] = l.Directory
		}
		t := s.TopicByID(l.Topic)
		if t == nil {
			continue
		}
		p := t.Partition(l.Partition)
		if p == nil || (p.HasState && l.Epoch <= p.LeaderEpoch) || (!p.HasState && l.Epoch < 0) {
			continue
		}
		if r.above == nil {
			r.above = map[replicaKey]int32{}
		}
		r.above[replicaKey{l.Topic, l.Partition}] = l.Epoch
	}
}
