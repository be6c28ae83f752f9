package controller

import (
	"cairn/engine/broker/catalog"
)

// PartitionEpoch is a broker's report on one replica's log. Epoch is the log's highest leader
// epoch, or -1 if it is empty.
type PartitionEpoch struct {
	Topic     catalog.UUID
	Partition int32
	Epoch     int32
	// Directory is the id of the replica's log directory. It is set only if the cluster metadata
	// records none.
	Directory catalog.UUID `json:",omitzero"`
	Bytes     int64        `json:",omitempty"` // size of the log; older releases do not report it
}

// epochs holds the log reports that brokers send after they register, by broker id. It keeps only
// what the cluster metadata lacks: unrecorded log directories, and leader epochs that are higher
// than the recorded ones. Higher epochs occur only if the metadata was restored from an older
// state.
type epochs map[int32]*brokerEpochs

type brokerEpochs struct {
	brokerEpoch int64
	known       bool // the report has arrived
	asked       bool // the report has been requested
	above       map[replicaKey]int32
	directories map[replicaKey]catalog.UUID
}

type replicaKey struct {
	topic     catalog.UUID
	partition int32
}

// known reports whether the broker has reported its logs since its current registration.
func (e epochs) known(b *catalog.Broker) bool {
	r := e[b.ID]
	return r != nil && r.known && r.brokerEpoch == b.Epoch
}

// floor returns the highest leader epoch in a broker's log of a partition, or -1 if that epoch does
// not exceed the one in the cluster metadata.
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

// asking marks a broker's log report as requested.
func (e epochs) asking(b *catalog.Broker) {
	e[b.ID] = &brokerEpochs{brokerEpoch: b.Epoch, asked: true}
}

// needs reports whether the broker's report must still be requested for its current registration.
func (e epochs) needs(b *catalog.Broker) bool {
	r := e[b.ID]
	return r == nil || r.brokerEpoch != b.Epoch || (!r.known && !r.asked)
}

// report stores a broker's log report. It returns false, and ignores the report, if it is for an
// outdated broker epoch.
func (e epochs) report(broker int32, brokerEpoch int64, logs []PartitionEpoch, s *catalog.Snapshot) bool {
	r := e[broker]
	if r == nil || r.brokerEpoch != brokerEpoch {
		return false
	}
	r.asked, r.known = false, true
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
	return true
}

// failed marks the request for a broker's log report as failed, so that it is retried.
func (e epochs) failed(broker int32, brokerEpoch int64) {
	if r := e[broker]; r != nil && r.brokerEpoch == brokerEpoch {
		r.asked = false
	}
}
