package records

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/kafkaread"
)

// fetchBytesMin is the size of a range's first fetch. Each further fetch doubles it, so that reading
// a few records from each of many partitions stays cheap.
const fetchBytesMin = 16 << 10

// errStop ends a scan early, after the current record.
var errStop = errors.New("stop the scan")

// Reader reads the records of one topic. It is not safe for concurrent use.
type Reader struct {
	garbage  *collector // nil outside Readers.Use
	topic    *Topic
	frame    *[]byte // for fetch responses
	streamer *batch.Streamer
	// records and bytes count what has been read. Bytes are counted after decompression.
	records, bytes int64
	test           Test // nil outside Readers.Search
	failures       Failures
	decoding       decoding
	queue          testQueue // keeps its memory between fetches
}

// Scan calls visit for each record of a range, in order, and advances the range's start past the
// visited records. The Record is borrowed until visit returns. An error from visit ends the scan and
// is returned. Records that are deleted during the scan are skipped; see Topic.CheckComplete.
func (rd *Reader) Scan(ctx context.Context, r *Range, visit func(*Record) error) error {
	return inSteps(r, func(size int32) error { return rd.step(ctx, r, size, visit) })
}

// inSteps calls step with growing fetch sizes until it has emptied the range.
func inSteps(r *Range, step func(size int32) error) error {
	for size := int32(fetchBytesMin); !r.empty(); size = min(2*size, limits.RecordFetchBytes) {
		if err := step(size); err != nil {
			return err
		}
	}
	return nil
}

// step is the part of Scan that handles one fetch. It always advances the range, unless it fails.
func (rd *Reader) step(ctx context.Context, r *Range, size int32, visit func(*Record) error) error {
	chunk, err := rd.topic.fetch(ctx, *r, size, rd.frame)
	if err != nil {
		return err
	}
	if err := rd.walk(ctx, &chunk.FetchResponseTopicPartition, r, visit); err != nil {
		return err
	}
	r.Start = max(r.Start, chunk.Next)
	return nil
}

// walk visits the range's records in a fetch response, and advances the range past its batches.
func (rd *Reader) walk(ctx context.Context, fetched *kmsg.FetchResponseTopicPartition, r *Range, visit func(*Record) error) error {
	r.Start = max(r.Start, fetched.LogStartOffset)
	aborted := kafkaread.NewFilter(fetched.AbortedTransactions)
	scan := batch.Scan(fetched.RecordBatches)
	for !r.empty() && scan.Next() {
		h := scan.Header()
		if h.BaseOffset >= r.End {
			r.Start = r.End
			break
		}
		if !aborted.Skips(scan.Bytes()) && h.NextOffset() > r.Start {
			if err := rd.visitBatch(ctx, r, h, scan.Bytes(), visit); err != nil {
				return err
			}
		}
		r.Start = max(r.Start, h.NextOffset())
	}
	if err := scan.Err(); err != nil {
		return fmt.Errorf("read partition %d at offset %d: %w", r.Partition, r.Start, err)
	}
	r.Start = min(r.Start, r.End)
	return nil
}

// errRangeEnd ends the walk of a batch that extends past the range.
var errRangeEnd = errors.New("end of the range")

func (rd *Reader) visitBatch(ctx context.Context, r *Range, h *batch.Header, whole []byte, visit func(*Record) error) error {
	var rec Record
	var stopped error // an error that is not the batch's fault
	deliver := func() error {
		rd.records++
		rd.bytes += int64(rec.Size) + recordOverhead
		r.Start = rec.Offset + 1
		if rec.Unreadable != "" {
			rec.Batch = whole
		}
		stopped = visit(&rec)
		return stopped
	}
	err := batch.VerifyCRC(whole)
	if err == nil {
		err = rd.streamer.Walk(h, whole, limits.RecordBytesMax, func(stored *batch.Record, omitted int) error {
			offset := h.BaseOffset + int64(stored.OffsetDelta)
			switch stopped = ctx.Err(); {
			case stopped != nil:
				return stopped
			case offset >= r.End:
				return errRangeEnd
			case offset < r.Start:
				return nil
			}
			rec = Record{Partition: r.Partition, Offset: offset, Timestamp: stored.Timestamp(h), Headers: rec.Headers[:0]}
			rec.load(stored, omitted)
			if rd.decoding.schemas != nil {
				rd.bytes += rd.decoding.apply(ctx, &rec)
			}
			return deliver()
		})
	}
	if stopped != nil || err == nil || err == errRangeEnd || r.empty() || r.Start > h.LastOffset() {
		return stopped
	}
	// Brokers store compressed batches without validating them, so a faulty producer can leave one
	// that no consumer can decode. It must not hide the rest of the topic.
	last := min(h.LastOffset(), r.End-1)
	rec = Record{
		Partition: r.Partition, Offset: last, Timestamp: h.MaxTimestamp,
		Unreadable: fmt.Sprintf("offsets %d to %d cannot be decoded: %v", max(r.Start, h.BaseOffset), last, err),
	}
	return deliver()
}

// load sets the record's contents.
func (r *Record) load(stored *batch.Record, omitted int) {
	switch {
	case omitted > 0:
		r.Size = omitted
		r.Unreadable = fmt.Sprintf("the record decompresses to %d bytes, and the node loads at most %d; use `cairn consume`", omitted, limits.RecordBytesMax)
	case stored.HeaderCount() > limits.RecordHeadersMax:
		r.Size = len(stored.Key) + len(stored.Value) + 2*stored.HeaderCount()
		r.Unreadable = fmt.Sprintf("the record has %d headers, and the node loads at most %d; use `cairn consume`", stored.HeaderCount(), limits.RecordHeadersMax)
	default:
		r.Key, r.Value, r.Size = stored.Key, stored.Value, len(stored.Key)+len(stored.Value)
		earlier := r.Headers[:cap(r.Headers)] // records mostly have the same header keys
		stored.EachHeader(func(key, value []byte) {
			h := Header{Value: value}
			if i := len(r.Headers); i < len(earlier) && earlier[i].Key == string(key) {
				h.Key = earlier[i].Key
			} else {
				h.Key = string(key)
			}
			r.Headers = append(r.Headers, h)
			r.Size += len(key) + len(value)
		})
	}
}
