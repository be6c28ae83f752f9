package backup

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/kafkaread"
)

// transaction identifies a transaction in one partition.
type transaction = kafkaread.Transaction

// rangeReader fetches a partition's batches from one offset up to another, and calls use for each
// response. If committed is true, it fetches with read_committed, and use also gets the aborted
// transactions. The use function may modify both slices.
type rangeReader func(from, end int64, committed bool, use func(batches []byte, aborted []transaction) error) error

// copyCommitted passes to write the records of the range that are in no transaction, or whose
// transaction is committed within the range. The batches are borrowed until write returns.
func copyCommitted(r sourceRange, read rangeReader, write func(batches []byte) error) error {
	writeAny := func(batches []byte) error {
		if len(batches) == 0 {
			return nil
		}
		return write(batches)
	}
	err := read(r.start, r.stable, true, func(batches []byte, aborted []transaction) error {
		return writeAny(keepCommitted(kafkaread.NewFilter(aborted), batches))
	})
	if err != nil {
		return err
	}
	// An open transaction holds back the last stable offset, possibly for minutes. The records behind
	// it are read twice: first to find each transaction's outcome, and then to copy them.
	var found outcomes
	err = read(r.stable, r.end, false, func(batches []byte, _ []transaction) error {
		found.observe(batches)
		return nil
	})
	if err != nil {
		return err
	}
	filter := kafkaread.NewFilter(found.excluded())
	return read(r.stable, r.end, false, func(batches []byte, _ []transaction) error { return writeAny(keepCommitted(filter, batches)) })
}

// Committed returns the batches of a read_committed fetch as a backup stores them, up to the end offset.
// It works in place.
func Committed(c *kafkaread.Chunk, end int64) ([]byte, error) {
	batches, err := batchesBelow(c.RecordBatches, end)
	return keepCommitted(kafkaread.NewFilter(c.AbortedTransactions), batches), err
}

// keepCommitted removes from b the batches that the filter skips, and clears the producer of all
// others. It works in place, and returns the remaining batches. b must hold complete batches whose
// CRCs were verified.
func keepCommitted(f *kafkaread.Filter, b []byte) []byte {
	kept := b[:0]
	for scan := batch.Scan(b); scan.Next(); {
		h, whole := scan.Header(), scan.Bytes()
		if f.Skips(whole) {
			continue
		}
		if h.HasProducerID() {
			batch.ClearProducer(whole, h)
		}
		if len(kept) == scan.Position() {
			kept = b[:len(kept)+len(whole)] // nothing was removed yet, so the batch is in place
		} else {
			kept = append(kept, whole...)
		}
	}
	return kept
}

// endsWith reports whether a control batch is a transaction marker of the given type.
func endsWith(h *batch.Header, whole []byte, outcome batch.ControlType) bool {
	marker, err := batch.ReadMarker(h, whole) // fails if compaction has emptied the batch
	return err == nil && marker.Type == outcome
}

// outcomes finds the transactions in a range of a partition that are not committed within that range.
// It is needed beyond the last stable offset, where a broker does not list aborted transactions.
type outcomes struct {
	open    map[int64]int64 // the first offset of each producer's open transaction
	aborted []transaction
}

// observe processes the next batches of the range.
func (o *outcomes) observe(b []byte) {
	if o.open == nil {
		o.open = map[int64]int64{}
	}
	for scan := batch.Scan(b); scan.Next(); {
		h := scan.Header()
		first, open := o.open[h.ProducerID]
		switch {
		case !h.Attributes.Control():
			if h.Attributes.Transactional() && !open {
				o.open[h.ProducerID] = h.BaseOffset
			}
		case open && endsWith(h, scan.Bytes(), batch.Abort):
			o.aborted = append(o.aborted, transaction{ProducerID: h.ProducerID, FirstOffset: first})
			delete(o.open, h.ProducerID)
		case endsWith(h, scan.Bytes(), batch.Commit):
			delete(o.open, h.ProducerID)
		}
	}
}

// excluded returns the aborted transactions, and those that are still open at the end of the range.
func (o *outcomes) excluded() []transaction {
	all := o.aborted
	for _, producer := range slices.Sorted(maps.Keys(o.open)) {
		all = append(all, transaction{ProducerID: producer, FirstOffset: o.open[producer]})
	}
	return all
}

// batchesBelow returns the leading batches that end at or below the end offset, and verifies their
// CRCs. b must hold complete batches.
func batchesBelow(b []byte, end int64) ([]byte, error) {
	scan := batch.Scan(b)
	for scan.Next() && scan.Header().NextOffset() <= end {
		if err := batch.VerifyCRC(scan.Bytes()); err != nil {
			return nil, fmt.Errorf("batch at offset %d: %w (%w)", scan.Header().BaseOffset, err, kerr.CorruptMessage)
		}
	}
	if batch.IsMessageSet(b[scan.Position():]) { // a short one looks like a truncated batch
		return nil, fmt.Errorf("%w (%w)", batch.ErrMagic, kerr.CorruptMessage)
	}
	if err := scan.Err(); err != nil {
		return nil, fmt.Errorf("%w (%w)", err, kerr.CorruptMessage)
	}
	return b[:scan.Position()], nil
}
