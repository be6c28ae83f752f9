package auditcheck

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/kafkaread"
)

// A record beyond these limits has an opaque leaf. They are part of the format.
const (
	compressedRecordBytesMax = 2 << 20
	headersMax               = 10_000
)

// copiedRecordBytesMax replaces compressedRecordBytesMax in a copy, because an uplink compresses records
// that the original stores uncompressed.
const copiedRecordBytesMax = 256 << 20

// walker turns fetch responses into the records that a consumer of committed records receives.
type walker struct {
	streamer       batch.Streamer
	recordBytesMax int
	next, end      int64
	visit          func(*Record) error
}

// walk visits the records of one response, and advances next.
func (w *walker) walk(p *kmsg.FetchResponseTopicPartition) error {
	hidden := kafkaread.NewFilter(p.AbortedTransactions)
	scan := batch.Scan(p.RecordBatches)
	for w.next < w.end && scan.Next() {
		h, stored := scan.Header(), scan.Bytes()
		if err := batch.VerifyCRC(stored); err != nil {
			return fmt.Errorf("the batch at offset %d: %w", h.BaseOffset, err)
		}
		if !hidden.Skips(stored) && h.NextOffset() > w.next {
			if err := w.walkBatch(h, stored); err != nil {
				return err
			}
		}
		w.next = max(w.next, h.NextOffset())
	}
	return scan.Err()
}

func (w *walker) walkBatch(h *batch.Header, stored []byte) (stopped error) {
	deliver := func(r *Record) error {
		if r.Offset >= w.next && r.Offset < w.end { // a consumer never goes back
			w.next, stopped = r.Offset+1, w.visit(r)
		}
		return stopped
	}
	var r Record
	err := w.streamer.Walk(h, stored, w.recordBytesMax, func(s *batch.Record, omitted int) error {
		offset := h.BaseOffset + int64(s.OffsetDelta)
		if omitted > 0 || s.HeaderCount() > headersMax {
			return deliver(opaque(offset, stored))
		}
		r = Record{Offset: offset, Timestamp: s.Timestamp(h), Key: s.Key, Value: s.Value, Headers: s.Headers()}
		return deliver(&r)
	})
	if stopped != nil || err == nil {
		return stopped
	}
	return deliver(opaque(h.LastOffset(), stored))
}
