package kafkaread

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Positions and attributes in a record batch (Kafka's DefaultRecordBatch). The message sets before
// Kafka 0.11 share the fields up to the magic byte.
const (
	lengthAt, lengthEnd = 8, 12
	magicAt             = 16
	attributesAt        = 22 // the low byte
	lastDeltaAt         = 23
	producerAt          = 43
	countAt             = 57
	recordsAt           = 61

	transactionalBit = 0x10
	controlBit       = 0x20
)

// cut returns the size of the leading complete batches that begin before the end offset, and the
// offset at which to continue. A response may end within a batch.
func cut(data []byte, from, end int64) (size int, next int64, _ error) {
	for next = from; next < end && len(data)-size > magicAt; {
		b := data[size:]
		length, magic := lengthEnd+int64(int32(binary.BigEndian.Uint32(b[lengthAt:]))), b[magicAt]
		if magic > 2 || length <= magicAt || (magic == 2 && length < recordsAt) {
			return size, next, fmt.Errorf("a batch has the format %d and %d bytes: %w", magic, length, kerr.CorruptMessage)
		}
		if length > int64(len(b)) {
			break
		}
		last := int64(binary.BigEndian.Uint64(b)) // a compressed message set has the offset of its last message
		if magic == 2 {
			if last >= end {
				return size, end, nil
			}
			last = lastOffset(b)
		}
		size, next = size+int(length), max(next, min(last, end-1)+1)
	}
	return size, next, nil
}

func lastOffset(batch []byte) int64 {
	return int64(binary.BigEndian.Uint64(batch)) + int64(int32(binary.BigEndian.Uint32(batch[lastDeltaAt:])))
}

// Transaction is an aborted transaction, as a Fetch response lists it.
type Transaction = kmsg.FetchResponseTopicPartitionAbortedTransaction

// Filter finds the batches that a consumer does not show: control batches, empty batches, and those
// of aborted transactions.
type Filter struct {
	upcoming []Transaction  // by first offset
	active   map[int64]bool // by producer ID
}

// NewFilter returns a filter for the given transactions. It sorts and keeps the slice.
func NewFilter(aborted []Transaction) *Filter {
	slices.SortFunc(aborted, func(a, b Transaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return &Filter{upcoming: aborted, active: map[int64]bool{}}
}

// Skips reports whether to skip a complete batch of format 2. It must see every batch, in order.
func (f *Filter) Skips(batch []byte) bool {
	for len(f.upcoming) > 0 && f.upcoming[0].FirstOffset <= lastOffset(batch) {
		f.active[f.upcoming[0].ProducerID], f.upcoming = true, f.upcoming[1:]
	}
	producer := int64(binary.BigEndian.Uint64(batch[producerAt:]))
	if batch[attributesAt]&controlBit == 0 {
		return binary.BigEndian.Uint32(batch[countAt:]) == 0 || (batch[attributesAt]&transactionalBit != 0 && f.active[producer])
	}
	var marker kmsg.Record // its key is a version and a type, which is 0 for an abort
	if marker.ReadFrom(batch[recordsAt:]) == nil && len(marker.Key) >= 4 && binary.BigEndian.Uint16(marker.Key[2:]) == 0 {
		delete(f.active, producer)
	}
	return true
}
