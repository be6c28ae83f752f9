package seglog

import (
	"errors"
	"fmt"

	"cairn/engine/kafka/batch"
)

// ReadCommitted is ReadVerified for a read_committed consumer. It also lists the aborted
// transactions that overlap the complete batches in the returned byte range. If there would be more
// than Limits.AbortedMax such transactions, it returns fewer bytes than maxBytes allows.
func (v View) ReadCommitted(offset int64, maxBytes int, limitOffset int64, atLeastOne bool) (Span, []AbortedTxn, error) {
	for {
		span, err := v.ReadVerified(Consumer, offset, maxBytes, limitOffset, atLeastOne)
		if err != nil || span.Length == 0 {
			return span, nil, err
		}
		rows, err := v.abortedOf(&span, offset, min(limitOffset, v.end), span.Length >= maxBytes)
		if err == nil && span.segment.files.gone.Load() {
			// Compaction replaced the segment meanwhile, so the list of aborted transactions may
			// not match the bytes that were read. Retry.
			err = ErrOutOfRange
		}
		if err == nil {
			return span, rows, nil
		}
		span.Release()
		if !span.segment.moved(err) {
			return Span{}, nil, fmt.Errorf("read committed records of %v at offset %d: %w", v.log.tp, offset, err)
		}
	}
}

// abortedOf lists the aborted transactions that overlap a span (the byte range of a read). It
// halves the span until there are at most Limits.AbortedMax of them. The last argument is true if
// the reader's byte limit may have ended the span early, that is, before both the end of the
// segment and the limit offset.
func (v View) abortedOf(span *Span, from, limit int64, filled bool) ([]AbortedTxn, error) {
	_, end := v.extent(span.segment)
	to, rowsMax := min(limit, end), v.log.dir.cfg.Limits.AbortedMax
	for ; ; span.Length, filled = span.Length/2, true {
		var only *batch.Header // set if the span has only one batch
		if filled {
			last, position, err := v.lastBatch(*span)
			if err != nil {
				return nil, err
			}
			if to = last.NextOffset(); position == span.Position {
				only, span.Length = &last, max(span.Length, last.Size())
			}
		}
		var rows []AbortedTxn
		err := v.EachAborted(from, to, func(a AbortedTxn) bool {
			if only == nil || a.ProducerID == only.ProducerID {
				rows = append(rows, a)
			}
			return len(rows) <= rowsMax
		})
		if err != nil || len(rows) <= rowsMax || only != nil {
			return rows, err
		}
	}
}

// lastBatch finds the last whole batch of a span, or the first batch if none is whole.
func (v View) lastBatch(span Span) (last batch.Header, position int64, err error) {
	buf := v.log.dir.buffer()
	defer v.log.dir.putBuffer(buf)
	s, end := span.segment, span.Position+int64(span.Length)
	size, _ := v.extent(s)
	// Use an index entry only if it matches the batch at its position.
	if e, ok := v.entryBefore(span, end); ok {
		r := newBatchReader(span.File, int64(e.position), size, *buf)
		if ok, _ := r.next(); ok && r.h.LastOffset() == s.base+int64(e.relative) && r.pos+r.size <= end {
			last, position, err = walkTo(&r, end)
			return last, position, v.walkError(s, r.pos, err)
		}
	}
	r := newBatchReader(span.File, span.Position, size, *buf)
	if _, err = r.next(); err == nil {
		last, position, err = walkTo(&r, end)
	}
	return last, position, v.walkError(s, r.pos, err)
}

func (v View) walkError(s *segment, position int64, err error) error {
	if err == nil {
		return nil
	}
	return v.readError(s, position, err)
}

// walkTo advances from the reader's current batch to the last batch that ends at or before end.
func walkTo(r *batchReader, end int64) (last batch.Header, position int64, err error) {
	for {
		last, position = r.h, r.pos
		if r.pos+r.size+batch.HeaderSize > end {
			return last, position, nil
		}
		if ok, err := r.next(); err != nil || !ok || r.pos+r.size > end {
			return last, position, err
		}
	}
}

// entryBefore finds an offset index entry for a batch that lies inside the span and ends before the
// file position end. It picks the second-to-last entry before that position. If there is no such
// entry, or the span is short, ok is false and the caller walks the whole span.
func (v View) entryBefore(span Span, end int64) (e indexEntry, ok bool) {
	if span.Length <= 4*chunkSize {
		return e, false
	}
	h, err := span.segment.files.open(suffixIndex)
	if err != nil {
		return e, false
	}
	defer h.Release()
	onDisk, pending := v.tail.indexOnDisk, v.tail.index
	if span.segment != v.segs[len(v.segs)-1] {
		onDisk, err = entries(h.File(), indexEntrySize)
		pending = nil
	}
	at := func(i int64) (indexEntry, error) {
		if i >= onDisk {
			return pending[i-onDisk], nil
		}
		return readIndexEntry(h.Mapped(), i)
	}
	i, searchErr := search(onDisk+int64(len(pending)), func(i int64) (bool, error) {
		e, err := at(i)
		return int64(e.position) > end, err
	})
	if errors.Join(err, searchErr) != nil || i < 2 {
		return e, false
	}
	e, err = at(i - 2)
	return e, err == nil && int64(e.position) >= span.Position
}
