// Package lineage tells which offsets of two topics hold the same records. A restore keeps offsets
// but creates a topic with a new ID, so it records where that topic came from:
//
//	/cairn/lineage/ID   a Topic in JSON; the ID is hexadecimal
//
// The znode outlives its topic, and releases without it ignore it. This package is pure.
package lineage

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"math"
)

// Root is the parent of the znodes.
const Root = "/cairn/lineage"

// ancestorsMax is the number of successive restores that a topic remembers.
const ancestorsMax = 8

// Topic describes the origin of a topic. One that was not restored has only its ID.
type Topic struct {
	ID []byte `json:"id"`
	// Starts has the log start offset of each partition at the end of the restore.
	Starts []int64 `json:"starts,omitempty"`
	// Ancestors begins with the topic that was backed up.
	Ancestors []Ancestor `json:"ancestors,omitempty"`
}

// Ancestor is an earlier topic. Below Ends, each partition has the same records in both topics.
type Ancestor struct {
	ID   []byte  `json:"id"`
	Ends []int64 `json:"ends"`
}

// Path returns the path of a topic's znode.
func Path(id []byte) string { return Root + "/" + hex.EncodeToString(id) }

// Decode takes the data of a topic's znode, which may be missing.
func Decode(id, data []byte) (t Topic) {
	if json.Unmarshal(data, &t) != nil {
		return Topic{ID: id}
	}
	return t
}

// Encode returns the data of the topic's znode.
func (t Topic) Encode() []byte {
	data, _ := json.Marshal(t) // it has only numbers and bytes
	return data
}

// Restored describes a new topic that has t's records from starts up to ends.
func (t Topic) Restored(id []byte, starts, ends []int64) Topic {
	child := Topic{ID: id, Starts: starts, Ancestors: []Ancestor{{t.ID, ends}}}
	for _, a := range t.Ancestors[:min(len(t.Ancestors), ancestorsMax-1)] {
		shared := make([]int64, len(ends))
		for i, end := range ends {
			shared[i] = min(end, offsetOf(a.Ends, i))
		}
		child.Ancestors = append(child.Ancestors, Ancestor{a.ID, shared})
	}
	return child
}

// Start returns the first restored offset of a partition.
func (t Topic) Start(partition int) int64 { return offsetOf(t.Starts, partition) }

// Related reports whether two topics descend from the same one.
func (t Topic) Related(other Topic) bool { return t.Shared(other, 0) >= 0 }

// Shared returns the offset below which a partition has the same records in both topics, as far as
// they still have them. It is -1 for unrelated topics.
func (t Topic) Shared(other Topic, partition int) int64 {
	end := other.inherited(t.ID, partition)
	for _, a := range t.Ancestors {
		end = max(end, min(offsetOf(a.Ends, partition), other.inherited(a.ID, partition)))
	}
	return end
}

// inherited returns the end of what a partition has from the topic with an ID, or -1.
func (t Topic) inherited(id []byte, partition int) int64 {
	if bytes.Equal(t.ID, id) {
		return math.MaxInt64
	}
	for _, a := range t.Ancestors {
		if bytes.Equal(a.ID, id) {
			return offsetOf(a.Ends, partition)
		}
	}
	return -1
}

func offsetOf(offsets []int64, partition int) int64 {
	if partition >= len(offsets) {
		return 0
	}
	return max(offsets[partition], 0)
}
