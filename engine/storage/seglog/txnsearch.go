package seglog

import (
	"errors"
	"fmt"
	"math"

	"cairn/platform/vfs"
)

// abortedPerBlock is how many rows of a transaction index are read at a time.
const abortedPerBlock = chunkSize / abortedSize

// Aborted lists the aborted transactions whose records overlap [from, to), in the order of their
// markers. It returns ErrInvalid if there are more than Limits.AbortedMax; EachAborted has no such
// limit.
func (v View) Aborted(from, to int64) ([]AbortedTxn, error) {
	var out []AbortedTxn
	limit := v.log.dir.cfg.Limits.AbortedMax
	err := v.EachAborted(from, to, func(a AbortedTxn) bool {
		out = append(out, a)
		return len(out) <= limit
	})
	if err != nil {
		return nil, err
	}
	if len(out) > limit {
		return nil, fmt.Errorf("aborted transactions of %v from offset %d: %w: more than %d", v.log.tp, from, ErrInvalid, limit)
	}
	return out, nil
}

// EachAborted calls f for each aborted transaction whose records overlap [from, to), in the order
// of their markers, until f returns false (TransactionIndex.collectAbortedTxns). It returns
// ErrOutOfRange if a segment was deleted or truncated since the view was taken.
//
// The transaction index is sorted by marker offset, so the look-up has three steps:
//
//  1. A binary search finds the first marker at or beyond the start of the range.
//  2. Entries are read in order until an entry's last stable offset reaches the end of the range.
//  3. A long transaction holds the last stable offset back, which would make step 2 read many
//     entries. So once the markers are past the range, the look-up skips the blocks of entries in
//     which no transaction began before the end of the range. An in-memory summary (abortSummary)
//     identifies those blocks.
func (v View) EachAborted(from, to int64, f func(AbortedTxn) bool) error {
	buf := v.log.dir.buffer()
	defer v.log.dir.putBuffer(buf)
	q := abortQuery{next: from, to: to, yield: f, buf: *buf}
	late := v.late
	for i := max(segmentFor(v.segs, from), 0); i < len(v.segs) && !q.done; i++ {
		s, sealed := v.segs[i].latest(), i < len(v.segs)-1
		err := v.abortedIn(s, sealed, &q)
		for s.moved(err) {
			s = s.latest()
			err = v.abortedIn(s, sealed, &q)
		}
		if err != nil {
			return fmt.Errorf("aborted transactions of %v from offset %d: %w", v.log.tp, from, err)
		}
		// List this segment's buffered entries before the next segment's file, which may have
		// received its buffered entries since the view was taken.
		n := countThrough(late, v.segs, i)
		for _, a := range late[:n] {
			q.visit(a)
		}
		late = late[n:]
	}
	return nil
}

// abortQuery is the state of one EachAborted call.
type abortQuery struct {
	// next is the lowest marker offset that has not been listed yet. It rises with each index
	// entry, so that no transaction is listed twice. The look-up can meet an entry twice if the
	// entry is both in a file and still buffered in memory, or if compaction has merged several
	// segments of the view into one.
	next  int64
	to    int64
	yield func(AbortedTxn) bool
	done  bool
	buf   []byte
}

func (q *abortQuery) visit(a AbortedTxn) {
	if q.done || a.LastOffset < q.next {
		return
	}
	q.next = a.LastOffset + 1
	q.done = a.FirstOffset < q.to && !q.yield(a) || a.LastStableOffset >= q.to
}

// abortedIn continues a look-up in one segment's transaction index.
func (v View) abortedIn(s *segment, sealed bool, q *abortQuery) error {
	// Get the in-memory summary before opening the index. If the index changes during this look-up,
	// that summary is discarded, so the stale values that this look-up adds to it cannot affect
	// later look-ups.
	summary := s.files.abortSummary()
	if summary.firstOfAll() >= q.to && !s.files.gone.Load() {
		return nil
	}
	expected := s.files.rows.Load()
	if expected == 0 && summary.absent.Load() && !s.files.gone.Load() {
		return nil
	}
	h, err := s.files.open(suffixTxn)
	switch {
	case errors.Is(err, ErrOutOfRange):
		return err
	case errors.Is(err, vfs.ErrNotExist):
		if _, err := s.files.countRows(nil, expected); err != nil {
			return v.indexError(s, err)
		}
		summary.absent.Store(true)
		if sealed {
			summary.seal(math.MaxInt64)
		}
		return nil
	case err != nil:
		return v.log.dir.check("open transaction index", err)
	}
	defer h.Release()
	x := txnIndex{dir: v.log.dir, files: s.files, file: h.Mapped(), summary: summary, sealed: sealed, buf: q.buf}
	x.checked = !v.log.recovery.AbortedUnchecked
	if x.rows, err = s.files.countRows(x.file, expected); err != nil {
		return v.indexError(s, err)
	}
	block, err := x.blockOf(q.next)
	for err == nil && block < x.blocks() {
		if err = x.each(block, q.visit); err != nil || q.done {
			break
		}
		if block++; q.next >= q.to {
			block, err = x.nextBefore(block, q.to)
		}
	}
	return v.indexError(s, err)
}

// txnIndex is an open transaction index, read in blocks of abortedPerBlock rows.
type txnIndex struct {
	dir     *Dir
	files   *segmentFiles
	file    vfs.File
	summary *abortSummary
	sealed  bool // no row will be added
	checked bool // rows are verified against the checksums in the .txnsum file
	rows    int64
	buf     []byte
}

func (x *txnIndex) blocks() int64 { return (x.rows + abortedPerBlock - 1) / abortedPerBlock }

// blockOf returns the block that holds the first row with a marker at or beyond offset.
func (x *txnIndex) blockOf(offset int64) (int64, error) {
	return search(max(x.blocks()-1, 0), func(block int64) (beyond bool, err error) {
		err = x.read((block+1)*abortedPerBlock-1, 1, func(last AbortedTxn) { beyond = last.LastOffset >= offset })
		return beyond, err
	})
}

// each calls f for the rows of a block.
func (x *txnIndex) each(block int64, f func(AbortedTxn)) error {
	first := block * abortedPerBlock
	return x.read(first, min(abortedPerBlock, x.rows-first), f)
}

// read calls f for n rows, starting at the given row number. n must not exceed abortedPerBlock.
func (x *txnIndex) read(first, n int64, f func(AbortedTxn)) error {
	b := x.buf[:n*abortedSize]
	if err := readFull(x.file, b, first*abortedSize); isShort(err) {
		return &CorruptionError{x.files.name(suffixTxn), first * abortedSize, err}
	} else if err != nil {
		return x.dir.check("read transaction index", err)
	}
	if x.checked {
		if good, _, err := x.files.checkRows(first, b); err != nil && !isShort(err) {
			return x.dir.check("read transaction index", err)
		} else if good < n {
			return &CorruptionError{x.files.name(suffixTxn), (first + good) * abortedSize, errWrongRow}
		}
	}
	for i := range n {
		a, err := parseAborted(b[i*abortedSize:])
		if err != nil {
			return &CorruptionError{x.files.name(suffixTxn), (first + i) * abortedSize, err}
		}
		f(a)
	}
	return nil
}
