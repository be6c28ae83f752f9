package seglog

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// AppendAborted adds an aborted transaction to the transaction index of the segment that holds its
// abort marker. Transactions must be added in the order of their markers, which must already be in
// the log. If the disk is full, the entry is kept in memory, and the recovery point does not advance
// past its marker.
func (l *Log) AppendAborted(txn AbortedTxn) error {
	if err := l.usable(); err != nil {
		return err
	}
	l.mu.Lock()
	l.view.late = append(slices.Clip(l.view.late), txn)
	l.mu.Unlock()
	if err := l.writeAborted(); err != nil && !errors.Is(err, ErrFull) && !errors.Is(err, ErrCorrupt) {
		return fmt.Errorf("record an aborted transaction of %v: %w", l.tp, err)
	}
	return nil
}

// writeAborted writes the aborted transactions that are buffered in memory to the transaction
// indexes. An entry goes to its marker's segment even if that is sealed, as in a replay. In a later
// segment, a truncation or a crash could remove the entry and leave the marker, and compaction could
// remove the marker and leave the entry.
func (l *Log) writeAborted() error {
	for late := l.View().late; len(late) > 0; {
		segs := l.view.segs
		i := max(segmentFor(segs, late[0].LastOffset), 0) // retention may have deleted the marker
		n := countThrough(late, segs, i)
		err := segs[i].files.appendAborted(late[:n])
		if sealed := i < len(segs)-1; sealed {
			segs[i].files.forgetAborted()
		}
		if err != nil {
			return l.View().indexError(segs[i], l.dir.check("write transaction index", err))
		}
		// Mark the index files as unsynced before clearing the buffered entries (view.late). In the
		// other order, a concurrent checkpoint could advance the recovery point past entries that
		// are not synced.
		l.markUnindexed(segs[i].files)
		late = late[n:]
		l.mu.Lock()
		l.view.late = late
		l.mu.Unlock()
	}
	return nil
}

// countThrough returns how many of txns, which are in marker order, have their markers in segs[i]
// or before it.
func countThrough(txns []AbortedTxn, segs []*segment, i int) int {
	n := 0
	for n < len(txns) && (i == len(segs)-1 || txns[n].LastOffset < segs[i+1].base) {
		n++
	}
	return n
}

// dropLate drops the buffered aborted transactions whose markers are in [from, to). The caller
// holds Log.mu.
func (v *View) dropLate(from, to int64) {
	v.late = slices.DeleteFunc(slices.Clone(v.late), func(a AbortedTxn) bool {
		return from <= a.LastOffset && a.LastOffset < to
	})
}

// appendAborted appends entries to the transaction index, which it creates if necessary.
func (f *segmentFiles) appendAborted(txns []AbortedTxn) error {
	sums, err := f.dir.files.Acquire(f.dir.fs, f.name(suffixTxnSum), vfs.Create)
	if err != nil {
		return err
	}
	defer sums.Release()
	index, err := f.dir.files.Acquire(f.dir.fs, f.name(suffixTxn), vfs.Create)
	if err != nil {
		return err
	}
	defer index.Release()
	if _, err := f.countRows(index.File(), f.rows.Load()); err != nil {
		return err
	}
	var rows []byte
	for _, txn := range txns {
		rows = txn.append(rows)
	}
	if err := appendRows(index.File(), sums.File(), rows); err != nil {
		return err
	}
	f.rows.Add(int64(len(txns)))
	return nil
}

// cutAborted truncates the transaction index. It removes the transactions that end at or beyond
// offset, and any torn entries after them. It reports whether the index file exists.
func (f *segmentFiles) cutAborted(offset int64, checked bool) (there bool, err error) {
	h, err := f.dir.files.Acquire(f.dir.fs, f.name(suffixTxn), vfs.ReadWrite)
	if isGone(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer h.Release()
	defer f.forgetAborted()
	keep, err := f.rowsBefore(h.File(), offset, checked)
	if err != nil {
		return true, err
	}
	return true, f.cutRows(h.File(), keep)
}

func readAborted(f vfs.File, i int64) (AbortedTxn, error) {
	var b [abortedSize]byte
	if err := readFull(f, b[:], i*abortedSize); err != nil {
		return AbortedTxn{}, err
	}
	return parseAborted(b[:])
}

// verifyBeforeReset verifies the batches from the given offset to the recovery point. It is called
// before the transaction index entries of those batches are removed and rebuilt. If an abort marker
// is corrupt, its entry cannot be rebuilt, and the repair needs the existing entry to tell which
// transaction the marker ended.
func (v View) verifyBeforeReset(from int64) error {
	l := v.log
	l.mu.Lock()
	point := l.recoveryPoint
	l.mu.Unlock()
	from = max(from, v.FirstOffset())
	for _, s := range v.segs[segmentFor(v.segs, from):] {
		if _, err := l.dir.fs.Stat(s.files.name(suffixTxn)); from < point && err == nil {
			return v.Scan(from, point, func(*batch.Header, []byte) error { return nil })
		}
	}
	return nil
}

// ResetAborted removes the transaction index entries of transactions that end at or beyond the
// given offset. The caller then replays the batches from that offset and appends the entries again.
// This is needed after an unclean shutdown, when entries beyond the recovery point may be missing
// or torn. Look-ups miss the entries meanwhile, so the log must not have readers yet.
func (l *Log) ResetAborted(from int64) error {
	if err := l.usable(); err != nil {
		return err
	}
	if err := l.View().verifyBeforeReset(from); err != nil {
		return fmt.Errorf("reset aborted transactions of %v from offset %d: %w", l.tp, from, err)
	}
	for i := max(segmentFor(l.view.segs, from), 0); i < len(l.view.segs); i++ {
		files := l.view.segs[i].files
		there, err := files.cutAborted(from, !l.recovery.AbortedUnchecked)
		if err != nil {
			err = l.View().indexError(l.view.segs[i], l.dir.check("truncate transaction index", err))
			return fmt.Errorf("reset aborted transactions of %v from offset %d: %w", l.tp, from, err)
		}
		if there { // most logs have no transaction index, and this runs at every start
			l.markUnindexed(files)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.view.dropLate(from, math.MaxInt64)
	return nil
}
