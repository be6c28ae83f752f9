package keyindex

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/engine/storage/seglog"
)

const (
	// readBytes is the size of one read of the log.
	readBytes = 256 << 10
	// stepBytes is how much of the log one step of the building lane reads.
	stepBytes = 8 << 20
)

// catchUp indexes the next records of the range [from, to), at most capacity of them.
func (x *Index) catchUp(log Log, generation uint64, from, to int64, capacity int) {
	read, err := x.readLog(log, from, to, capacity, stepBytes)
	x.mu.Lock()
	defer x.mu.Unlock()
	switch {
	case x.generation != generation || x.end != from:
		return
	case err != nil:
		if !x.isStale(err, log) {
			x.fail(err)
		}
		return
	case read.to == from:
		x.stalled = log.number // an open transaction is next
		return
	}
	x.heads.reset(&x.pool.heads)
	t := x.lastOpen()
	if t == nil {
		x.tables = append(x.tables, read)
		x.pool.tables.used.Add(read.bytes())
		x.extended(read, read.to, 0)
		t = read
	} else {
		t = x.openTable(len(read.entries))
		for _, e := range read.entries {
			t.add(e)
		}
		x.extended(t, read.to, read.logBytes)
	}
	if !t.frozen { // otherwise the attempt succeeds when the run is written
		x.failure = nil
	}
}

// errStop ends a read of the log early.
var errStop = errors.New("stop reading")

// logReader reads records into a table.
type logReader struct {
	x        *Index
	log      Log
	table    *table
	to       int64
	capacity int
	streamer batch.Streamer
	buf      []byte
}

// readLog returns a table of the records from an offset on. It ends at the offset to, after
// capacity entries, after about bytesMax bytes, or at a transaction that is not decided yet.
func (x *Index) readLog(log Log, from, to int64, capacity int, bytesMax int64) (*table, error) {
	r := &logReader{x: x, log: log, table: &table{from: from, to: from}, to: to, capacity: capacity}
	for r.table.to < to && r.table.logBytes < bytesMax {
		if x.files.closed.Load() {
			return nil, seglog.ErrClosed
		}
		if err := r.readBatches(); err == errStop {
			break
		} else if err != nil {
			return nil, err
		}
	}
	return r.table, nil
}

// readBatches reads the next batches, and advances the end of the table.
func (r *logReader) readBatches() error {
	t, v := r.table, r.log.View
	span, err := v.ReadVerified(seglog.Replica, t.to, readBytes, v.EndOffset(), true)
	if err != nil {
		return err
	}
	defer span.Release()
	if span.Length == 0 { // compaction has left a gap
		t.to = r.to
		return nil
	}
	r.buf = slices.Grow(r.buf[:0], span.Length)[:span.Length]
	if n, err := span.File.ReadAt(r.buf, span.Position); n < span.Length {
		return r.readError(err)
	}
	aborted, err := r.abortedIn(r.buf)
	if err != nil {
		return err
	}
	before := t.to
	scan := batch.Scan(r.buf)
	for t.to < r.to && scan.Next() {
		if err := r.readBatch(scan.Header(), scan.Bytes(), aborted); err != nil {
			return err
		}
	}
	if t.to == before {
		return r.readError(scan.Err())
	}
	return nil
}

func (r *logReader) readError(cause error) error {
	if r.log.View.Cut() {
		return seglog.ErrOutOfRange
	}
	return errors.Join(fmt.Errorf("cannot read the log at offset %d", r.table.to), cause)
}

// abortedIn returns the aborted transactions that overlap the given batches, by producer id.
func (r *logReader) abortedIn(batches []byte) (aborted map[int64][]seglog.AbortedTxn, err error) {
	end := int64(-1)
	for scan := batch.Scan(batches); scan.Next(); {
		if h := scan.Header(); h.Attributes.Transactional() {
			end = h.NextOffset()
		}
	}
	if end <= r.table.to {
		return nil, nil
	}
	aborted = map[int64][]seglog.AbortedTxn{}
	err = r.log.View.EachAborted(r.table.to, end, func(a seglog.AbortedTxn) bool {
		aborted[a.ProducerID] = append(aborted[a.ProducerID], a)
		return true
	})
	return aborted, err
}

func (r *logReader) readBatch(h *batch.Header, whole []byte, aborted map[int64][]seglog.AbortedTxn) error {
	if err := batch.VerifyCRC(whole); err != nil {
		return r.readError(err)
	}
	visible := !h.Attributes.Control() && h.Count > 0
	if visible && h.Attributes.Transactional() {
		if h.BaseOffset >= r.log.Stable {
			r.table.to = min(max(r.table.to, h.BaseOffset), r.to)
			return errStop
		}
		visible = !slices.ContainsFunc(aborted[h.ProducerID], func(a seglog.AbortedTxn) bool {
			return a.FirstOffset <= h.LastOffset() && h.BaseOffset <= a.LastOffset
		})
	}
	if visible {
		if err := r.readRecords(h, whole); err != nil {
			return err
		}
	}
	r.table.to = min(max(r.table.to, h.NextOffset()), r.to)
	r.table.logBytes += int64(len(whole))
	return nil
}

// readRecords adds the records of a batch that have a key. It may stop inside the batch.
func (r *logReader) readRecords(h *batch.Header, whole []byte) error {
	t, skipped := r.table, int64(0)
	err := r.streamer.Walk(h, whole, limits.RecordBytesMax, func(record *batch.Record, omitted int) error {
		offset := h.BaseOffset + int64(record.OffsetDelta)
		switch {
		case offset < t.to:
			return nil
		case offset >= r.to:
			t.to = r.to
			return errStop
		case len(t.entries) >= r.capacity:
			return errStop
		case omitted > 0:
			skipped++
		case record.Key != nil:
			id, _, _ := idsOf(record)
			t.reserve(1, r.capacity)
			t.add(entry{key: KeyOf(record.Key), id: id, offset: offset, timeMs: record.Timestamp(h)})
		}
		t.to = offset + 1
		return nil
	})
	if err != nil && err != errStop {
		// Before a topic has an index, it accepts compressed batches unread. One that no consumer can
		// decode must not block the index for good.
		skipped, err = skipped+min(h.NextOffset()-max(t.to, h.BaseOffset), int64(h.Count)), nil
	}
	r.x.pool.skipped.Add(int(min(skipped, math.MaxInt32)))
	return err
}
