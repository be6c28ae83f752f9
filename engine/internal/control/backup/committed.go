package backup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"cairn/engine/broker/batch"
)

// transaction identifies a transaction in one partition.
type transaction struct{ producer, firstOffset int64 }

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
		return writeAny(newCommittedFilter(aborted).apply(batches))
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
	filter := newCommittedFilter(found.excluded())
	return read(r.stable, r.end, false, func(batches []byte, _ []transaction) error { return writeAny(filter.apply(batches)) })
}

// committedFilter selects the committed records of a partition, as a read_committed consumer does.
// It must see the partition's batches in order.
type committedFilter struct {
	upcoming []transaction  // excluded transactions that have not started yet, by first offset
	active   map[int64]bool // the producers whose current transaction is excluded
}

// newCommittedFilter returns a filter that drops the given transactions. It takes over the slice.
func newCommittedFilter(excluded []transaction) *committedFilter {
	slices.SortFunc(excluded, func(a, b transaction) int { return cmp.Compare(a.firstOffset, b.firstOffset) })
	return &committedFilter{upcoming: excluded, active: map[int64]bool{}}
}

// apply removes from b the markers, the empty batches and the batches of excluded transactions, and
// clears the producer of all others. It works in place, and returns the remaining batches. b must
// hold complete batches whose CRCs were verified.
func (f *committedFilter) apply(b []byte) []byte {
	kept := b[:0]
	for scan := batch.Scan(b); scan.Next(); {
		h, whole := scan.Header(), scan.Bytes()
		for len(f.upcoming) > 0 && f.upcoming[0].firstOffset <= h.LastOffset() {
			f.active[f.upcoming[0].producer], f.upcoming = true, f.upcoming[1:]
		}
		switch {
		case h.Attributes.Control():
			if endsWith(h, whole, batch.Abort) {
				delete(f.active, h.ProducerID)
			}
		case h.Count == 0, h.Attributes.Transactional() && f.active[h.ProducerID]:
		default:
			if h.HasProducerID() {
				batch.ClearProducer(whole, h)
			}
			if len(kept) == scan.Position() {
				kept = b[:len(kept)+len(whole)] // nothing was removed yet, so the batch is in place
			} else {
				kept = append(kept, whole...)
			}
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
			o.aborted = append(o.aborted, transaction{h.ProducerID, first})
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
		all = append(all, transaction{producer, o.open[producer]})
	}
	return all
}

// batchesBelow returns the leading complete batches of fetched data that end at or below the end
// offset, and verifies their CRCs. It also returns the offset from which to fetch next, which is the
// end offset if no further batch is below it.
func batchesBelow(b []byte, from, end int64) (batches []byte, next int64, err error) {
	scan := batch.Scan(b)
	for next = from; scan.Next(); next = scan.Header().NextOffset() {
		if scan.Header().NextOffset() > end {
			return b[:scan.Position()], end, nil
		}
		if err := batch.VerifyCRC(scan.Bytes()); err != nil {
			return nil, from, fmt.Errorf("batch at offset %d: %w", scan.Header().BaseOffset, err)
		}
	}
	return b[:len(b)-scan.Tail()], next, scan.Err()
}
