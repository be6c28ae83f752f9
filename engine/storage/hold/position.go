package hold

import (
	"bytes"
	"cmp"
	"slices"
)

// Partition identifies a partition. A recreated topic has another ID.
type Partition struct {
	TopicID [16]byte `json:"TopicID"`
	Index   int32    `json:"Index"`
}

func (p Partition) compare(q Partition) int {
	return cmp.Or(bytes.Compare(p.TopicID[:], q.TopicID[:]), cmp.Compare(p.Index, q.Index))
}

// Unseen is the Position.Offset of a partition that the connector has not begun to read. Such a
// partition is held from its log start offset.
const Unseen = -1

// Position is how far a connector has delivered a partition.
type Position struct {
	Partition
	// Offset is the first offset that is not yet delivered, or Unseen.
	Offset int64 `json:"Offset"`
	// Records is a running count of the committed data records before Offset. It starts at zero
	// wherever the connector starts, and includes the records that the connector skips or loses.
	Records int64 `json:"Records"`
	// Planned is the end (exclusive) of the batch that the connector must be able to read again
	// unchanged, or 0 if there is no such batch.
	Planned int64 `json:"Planned"`
}

// Positions is a list of positions, sorted by partition.
type Positions []Position

// Sorted returns a sorted copy of a list, without the unseen partitions.
func Sorted(list []Position) Positions {
	all := slices.DeleteFunc(slices.Clone(list), func(p Position) bool { return p.Offset < 0 })
	slices.SortFunc(all, func(a, b Position) int { return a.compare(b.Partition) })
	return all
}

// Of returns the position of a partition. Its offset is Unseen if the list has none.
func (all Positions) Of(p Partition) Position {
	if i, ok := slices.BinarySearchFunc(all, p, Position.compare); ok {
		return all[i]
	}
	return Position{Partition: p, Offset: Unseen}
}

// Urgent reports whether the positions must replace the stored ones without delay. A position that
// only advances can wait, because the stored one holds more records. A step back cannot. Neither can
// a new partition, because marks must continue the connector's count.
func (all Positions) Urgent(stored Positions) bool {
	return slices.ContainsFunc(all, func(p Position) bool {
		was := stored.Of(p.Partition)
		return was.Offset == Unseen || p.Offset < was.Offset || p.Records < was.Records
	})
}
