package records

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"slices"

	"cairn/engine/kafka/kafkaread"
)

// Range is the offsets of a partition from Start up to, but not including, End.
type Range struct {
	Partition  int32
	Start, End int64
}

func (r Range) empty() bool { return r.Start >= r.End }

// Count returns the number of offsets in the ranges. Compaction and transaction markers make it
// higher than the number of records.
func Count(ranges []Range) (n int64) {
	for _, r := range ranges {
		n += max(r.End-r.Start, 0)
	}
	return n
}

// Selection selects records by partition, offset and time. Starts are inclusive and ends exclusive.
// A nil bound, or an empty list of partitions, selects everything.
type Selection struct {
	Partitions           []int32
	FromOffset, ToOffset *int64
	FromTime, ToTime     *int64 // milliseconds since the epoch, not negative
}

// IncludesTime reports whether a record's timestamp is within the selected times.
func (s Selection) IncludesTime(r *Record) bool {
	return (s.FromTime == nil || r.Timestamp >= *s.FromTime) && (s.ToTime == nil || r.Timestamp < *s.ToTime)
}

// Ranges returns the selected offsets of each selected partition, ordered by partition. As for a
// Kafka consumer, a time stands for the first offset whose record is not older.
func (t *Topic) Ranges(ctx context.Context, s Selection) ([]Range, error) {
	return t.ranges(ctx, s, t.Committed)
}

func (t *Topic) ranges(ctx context.Context, s Selection, committed bool) ([]Range, error) {
	partitions, err := t.selected(s.Partitions)
	if err != nil {
		return nil, err
	}
	ranges := make([]Range, len(partitions))
	narrow := func(timestamp *int64, apply func(r *Range, offset int64)) {
		if err != nil || timestamp == nil {
			return
		}
		var found map[int32]int64
		found, err = t.log.Offsets(ctx, partitions, *timestamp, committed)
		for i, p := range partitions {
			offset := found[p]
			if offset < 0 { // all records are older
				offset = ranges[i].End
			}
			ranges[i].Partition = p
			apply(&ranges[i], offset)
		}
	}
	narrow(new(int64(kafkaread.Earliest)), func(r *Range, offset int64) { r.Start = offset })
	narrow(new(int64(kafkaread.Latest)), func(r *Range, offset int64) { r.End = offset })
	narrow(s.FromTime, func(r *Range, offset int64) { r.Start = max(r.Start, offset) })
	narrow(s.ToTime, func(r *Range, offset int64) { r.End = min(r.End, offset) })
	for i := range ranges {
		r := &ranges[i]
		if s.FromOffset != nil {
			r.Start = max(r.Start, *s.FromOffset)
		}
		if s.ToOffset != nil {
			r.End = min(r.End, *s.ToOffset)
		}
		r.Start = min(r.Start, r.End)
	}
	return ranges, err
}

// selected returns the given partitions in order and without duplicates, or all if none are given.
func (t *Topic) selected(partitions []int32) ([]int32, error) {
	if len(partitions) == 0 {
		all := make([]int32, t.Partitions())
		for i := range all {
			all[i] = int32(i)
		}
		return all, nil
	}
	for _, p := range partitions {
		if err := t.check(p); err != nil {
			return nil, err
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(partitions))), nil
}

// ErrCursor reports a cursor that was not returned for this topic.
var ErrCursor = errors.New("the cursor is damaged, or belongs to another topic; start again without a cursor")

// Cursor encodes ranges, which are ordered by partition, as a string that is safe in a URL. It
// joins the ranges of each partition, with the offsets between them. It is base64 of:
//
//	{ partitions skipped uvarint | start uvarint | length uvarint } | CRC-32 of the topic id and the ranges
//
// A cursor grants nothing: the brokers authorize each read.
func (t *Topic) Cursor(ranges []Range) string {
	var b []byte
	next := int32(0)
	for _, group := range byPartition(ranges) {
		r := Range{group[0].Partition, group[0].Start, group[len(group)-1].End}
		b = binary.AppendUvarint(b, uint64(r.Partition-next))
		b = binary.AppendUvarint(b, uint64(r.Start))
		b = binary.AppendUvarint(b, uint64(max(r.End-r.Start, 0)))
		next = r.Partition + 1
	}
	return t.seal(b)
}

func (t *Topic) seal(b []byte) string {
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(b, t.checksum(b)))
}

// ParseCursor decodes the result of Cursor, or returns ErrCursor.
func (t *Topic) ParseCursor(cursor string) ([]Range, error) {
	b, err := base64.RawURLEncoding.DecodeString(cursor)
	if err != nil || len(b) < crc32.Size {
		return nil, ErrCursor
	}
	b, sum := b[:len(b)-crc32.Size], binary.BigEndian.Uint32(b[len(b)-crc32.Size:])
	if sum != t.checksum(b) {
		return nil, ErrCursor
	}
	var ranges []Range
	for next := int64(0); len(b) > 0; next++ {
		var fields [3]int64
		for i := range fields {
			v, n := binary.Uvarint(b)
			if n <= 0 || v > math.MaxInt64/2 {
				return nil, ErrCursor
			}
			fields[i], b = int64(v), b[n:]
		}
		if next += fields[0]; next >= int64(t.Partitions()) {
			return nil, ErrCursor
		}
		ranges = append(ranges, Range{int32(next), fields[1], fields[1] + fields[2]})
	}
	return ranges, nil
}

func (t *Topic) checksum(b []byte) uint32 {
	return crc32.Update(crc32.ChecksumIEEE(t.log.TopicID[:]), crc32.IEEETable, b)
}

// Bounds returns the range of one whole partition.
func (t *Topic) Bounds(ctx context.Context, partition int32) (Range, error) {
	ranges, err := t.Ranges(ctx, Selection{Partitions: []int32{partition}})
	if err != nil {
		return Range{}, err
	}
	return ranges[0], nil
}
