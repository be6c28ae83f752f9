package seglog

import (
	"errors"
	"fmt"
	"slices"

	"cairn/platform/vfs"
)

// AppendAborted adds a row to the active segment's transaction index. Rows come in the order of
// their markers, which are in the log already: where there is no space, the rows wait in the view,
// and the recovery point with them.
func (l *Log) AppendAborted(txn AbortedTxn) error {
	if err := l.usable(); err != nil {
		return err
	}
	l.mu.Lock()
	l.view.late = append(slices.Clip(l.view.late), txn)
	l.mu.Unlock()
	if err := l.writeAborted(); err != nil && !errors.Is(err, ErrFull) {
		return fmt.Errorf("aborted transaction of %v: %w", l.tp, err)
	}
	return nil
}

// writeAborted writes the rows that wait.
func (l *Log) writeAborted() error {
	late := l.View().late
	if len(late) == 0 {
		return nil
	}
	h, err := l.dir.files.Acquire(l.dir.fs, l.active.name(suffixTxn), vfs.Create)
	if err != nil {
		return l.dir.check("open transaction index", err)
	}
	defer h.Release()
	n, err := entries(h.File(), abortedSize)
	if err == nil {
		var b []byte
		for _, txn := range late {
			b = txn.append(b)
		}
		if _, err = h.File().WriteAt(b, n*abortedSize); err != nil {
			_ = h.File().Truncate(n * abortedSize)
		}
	}
	if err != nil {
		return l.dir.check("write transaction index", err)
	}
	l.markUnindexed(l.active) // before they are gone from the view: see vouch
	l.mu.Lock()
	l.view.late = nil
	l.mu.Unlock()
	return nil
}

// cutAborted removes rows of transactions that end at or beyond offset.
func (d *Dir) cutAborted(files *segmentFiles, offset int64) error {
	h, err := d.files.Acquire(d.fs, files.name(suffixTxn), vfs.ReadWrite)
	if isGone(err) {
		return nil
	}
	if err != nil {
		return err
	}
	defer h.Release()
	defer files.forgetAborted()
	n, err := entries(h.File(), abortedSize)
	if err != nil {
		return err
	}
	keep, err := search(n, func(i int64) (bool, error) {
		a, err := readAborted(h.File(), i)
		return a.LastOffset >= offset, err
	})
	if err != nil {
		return err
	}
	return h.File().Truncate(keep * abortedSize)
}

func readAborted(f vfs.File, i int64) (AbortedTxn, error) {
	var b [abortedSize]byte
	if err := readFull(f, b[:], i*abortedSize); err != nil {
		return AbortedTxn{}, err
	}
	return parseAborted(b[:])
}

// ResetAborted removes the rows of transactions that end at or beyond from, before the caller walks
// the batches from there again and appends the aborted ones anew: after an unclean stop, rows
// beyond the recovery point may be missing or torn. The new rows go to the active segment's index,
// where look-ups for any offset find them as well.
func (l *Log) ResetAborted(from int64) error {
	if err := l.usable(); err != nil {
		return err
	}
	for i := max(segmentFor(l.view.segs, from), 0); i < len(l.view.segs); i++ {
		files := l.view.segs[i].files
		there, err := l.dir.cutTornAborted(files, from)
		if err != nil {
			return fmt.Errorf("reset aborted transactions of %v from offset %d: %w", l.tp, from, l.dir.check("cut transaction index", err))
		}
		if there { // most logs never had one, and every start comes here
			l.markUnindexed(files)
		}
	}
	return nil
}

// cutTornAborted keeps the leading whole rows that end below from. It reports whether there is an
// index.
func (d *Dir) cutTornAborted(files *segmentFiles, from int64) (there bool, err error) {
	h, err := d.files.Acquire(d.fs, files.name(suffixTxn), vfs.ReadWrite)
	if isGone(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer h.Release()
	defer files.forgetAborted()
	n, err := entries(h.File(), abortedSize)
	if err != nil {
		return true, err
	}
	keep := int64(0)
	for ; keep < n; keep++ {
		if a, err := readAborted(h.File(), keep); err != nil || a.LastOffset >= from {
			break
		}
	}
	return true, h.File().Truncate(keep * abortedSize)
}
