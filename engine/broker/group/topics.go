package group

import (
	"encoding/binary"
	"hash/fnv"
	"iter"

	"cairn/engine/broker/group/assign"
)

// Topics is a snapshot of the cluster's topics.
type Topics interface {
	// ID returns the id of the named topic, or false if there is none. Name and Partitions return a
	// topic's name and partition count, or "" and 0 if it no longer exists.
	ID(name string) (assign.Topic, bool)
	Name(id assign.Topic) string
	Partitions(id assign.Topic) int32
	Names() iter.Seq[string]
	// Version changes whenever the topics change. It is positive.
	Version() int64
}

// topics returns s.Topics, or an empty set if that is nil.
func (s *Settings) topics() Topics {
	if s.Topics == nil {
		return noTopics{}
	}
	return s.Topics
}

type noTopics struct{}

func (noTopics) ID(string) (id assign.Topic, ok bool) { return id, false }
func (noTopics) Name(assign.Topic) string             { return "" }
func (noTopics) Partitions(assign.Topic) int32        { return 0 }
func (noTopics) Names() iter.Seq[string]              { return func(func(string) bool) {} }
func (noTopics) Version() int64                       { return 1 }

// HashOf hashes the ids and partition counts of the named topics, which is all that an assignment
// depends on. It returns 0 if names is empty.
func HashOf(topics Topics, names map[string]struct{}) int64 {
	if len(names) == 0 {
		return 0
	}
	h := fnv.New64a()
	for _, name := range inOrder(names) {
		id, ok := topics.ID(name)
		if !ok {
			continue
		}
		_, _ = h.Write(binary.BigEndian.AppendUint32(id[:], uint32(topics.Partitions(id)))) // never fails
	}
	return int64(h.Sum64())
}
