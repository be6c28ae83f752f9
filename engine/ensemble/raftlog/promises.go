package raftlog

import (
	"encoding/binary"
	"maps"
	"slices"
)

// Promises maps each raft id to the highest committed index that the member has acknowledged. A
// member whose log ends before that index has lost durable entries.
//
// The table is stored as the payload of a marker with index 0. Releases that do not know the table
// skip such a marker, whereas they would treat a new record type as corruption.
type Promises map[uint64]uint64

const promiseBytes = 8 + 8

func promisesFrame(p Promises) frame {
	b := make([]byte, 0, promiseBytes*len(p))
	for _, id := range slices.Sorted(maps.Keys(p)) {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, id), p[id])
	}
	return frame{kind: kindMarker, payload: b}
}

func decodePromises(b []byte) Promises {
	p := Promises{}
	for ; len(b) >= promiseBytes && len(p) < membersMax; b = b[promiseBytes:] {
		p[binary.BigEndian.Uint64(b)] = binary.BigEndian.Uint64(b[8:])
	}
	return p
}
