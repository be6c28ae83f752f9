package seglog

import (
	"sync"

	"cairn/engine/kafka/batch"
)

// recordDecoder reads the timestamps and offsets of records for a lookup by time. It is pooled,
// because its buffers are as large as a batch.
type recordDecoder struct {
	batch    []byte
	streamer batch.Streamer
}

var recordDecoders = sync.Pool{New: func() any { return new(recordDecoder) }}

// walk calls f for the records of the complete batch b until f fails, and decompresses no more than
// it needs for that. It returns batch.ErrTooLarge once the records exceed bytesMax.
func (d *recordDecoder) walk(h *batch.Header, b []byte, bytesMax int, f func(*batch.Record) error) error {
	if h.Attributes.Codec() == batch.Snappy { // often a single block, which may be too large to stream
		records, err := new(batch.Opener).Records(h, b, bytesMax)
		if err != nil {
			return err
		}
		return batch.Walk(h, records, f)
	}
	left := int64(bytesMax)
	return d.streamer.Walk(h, b, timesRecordBytesMax, func(r *batch.Record, omitted int) error {
		if left < 0 {
			return batch.ErrTooLarge
		}
		left -= int64(max(omitted, sizeAtLeast(r)))
		return f(r)
	})
}

// sizeAtLeast returns a lower bound of a record's uncompressed size.
func sizeAtLeast(r *batch.Record) int {
	const numbers, numbersPerHeader = 7, 2 // each takes at least a byte
	size := numbers + len(r.Key) + len(r.Value)
	r.EachHeader(func(key, value []byte) { size += numbersPerHeader + len(key) + len(value) })
	return size
}
