package seglog

import (
	"bufio"
	"encoding/binary"
	"errors"
	"slices"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// recordOffsets adds rows for the batches of b, which were just written at the end of the active
// segment, and for the batch before them. The next flush syncs the rows. After an error, the file has
// its old length durably.
func (f *segmentFiles) recordOffsets(l *Log, b []byte) error {
	var rows []byte
	if l.tail.size > 0 {
		rows = l.tail.last.append(rows)
	}
	for s := batch.Scan(b); s.Next(); {
		rows = rowOf(s.Header(), l.tail.size+int64(s.Position())).append(rows)
	}
	name, count := f.name(suffixOffsets), f.offsetRows.Load()
	h, err := f.dir.files.Acquire(f.dir.fs, name, vfs.Create)
	if err != nil {
		return err
	}
	defer h.Release()
	if _, err := h.File().WriteAt(rows, count*offsetRowSize); err != nil {
		cutErr := h.File().Truncate(count * offsetRowSize)
		if cutErr == nil {
			cutErr = h.File().Sync()
		}
		if cutErr != nil {
			return f.dir.fail("truncate "+name, cutErr)
		}
		return err
	}
	f.offsetRows.Add(int64(len(rows)) / offsetRowSize)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dirtyDir = l.dirtyDir || count == 0
	if !slices.Contains(l.dirtyNames, name) {
		l.dirtyNames = append(l.dirtyNames, name)
	}
	return nil
}

// findOffsets counts the rows of a segment that is being opened or repaired. An incomplete row counts
// too, as a damaged one.
func (f *segmentFiles) findOffsets(found foundFiles, base int64) {
	f.offsetRows.Store((found.offsetBytes[base] + offsetRowSize - 1) / offsetRowSize)
}

// removeOffsets removes the rows. It precedes every replacement of the .log file.
func (f *segmentFiles) removeOffsets() error {
	if f.offsetRows.Swap(0) == 0 {
		return nil
	}
	err := f.dir.fs.Remove(f.name(suffixOffsets))
	f.dir.files.Forget(f.dir.fs, f.name(suffixOffsets))
	if isGone(err) {
		return nil
	}
	return err
}

// recoverOffsets makes the rows agree with a segment of the given size that recovery has scanned. A
// crash can keep batches without their rows, in which case unrecorded is true, or rows without their
// batches.
func (f *segmentFiles) recoverOffsets(l *Log, size int64, unrecorded bool) error {
	c, beyond := f.offsetCursor(), false
	if err := c.each(func(r offsetRow) error { beyond = beyond || int64(r.position) >= size; return nil }); err != nil {
		return err
	}
	switch {
	case unrecorded || beyond || c.damaged:
		return f.rebuildOffsets(l)
	case c.count > 0 && !f.dir.clean: // after a kill, the rows may be only in the page cache
		return l.syncName(f.name(suffixOffsets))
	}
	return nil
}

// rebuildOffsets durably replaces the rows with those that the segment's batches need. On a full disk,
// it only removes them, and the next compaction protects the segment again.
func (f *segmentFiles) rebuildOffsets(l *Log) error {
	d, name := f.dir, f.name(suffixOffsets)
	var count int64
	err := d.retryWithBallast(func() (err error) {
		count, err = f.writeOffsets(name + suffixTemporary)
		return err
	})
	var final *syncError
	switch {
	case err == nil && count > 0:
		err = d.fs.Rename(name+suffixTemporary, name)
		d.files.Forget(d.fs, name)
		f.offsetRows.Store(count)
	case err == nil && f.offsetRows.Load() == 0:
		return nil
	case err == nil, errors.Is(err, vfs.ErrNoSpace) && !errors.As(err, &final):
		_ = d.fs.Remove(name + suffixTemporary) // otherwise the next start removes it
		err = f.removeOffsets()
	}
	if err != nil {
		return err
	}
	return syncDir(d.fs, l.path)
}

// writeOffsets writes the rows that the segment needs to a new file, and syncs it. It creates no file
// for a segment without gaps, or for one that its .offsetsum file covers.
func (f *segmentFiles) writeOffsets(name string) (count int64, err error) {
	h, err := f.open(suffixLog)
	if err != nil {
		return 0, err
	}
	defer h.Release()
	size, err := h.File().Size()
	if err != nil {
		return 0, err
	}
	if stored, ok, _ := f.storedSums(); ok { // the scrub reports checksums that are themselves corrupt
		if found, _ := sumsOf(h.File(), size); stored.describes(found) {
			return 0, nil
		}
	}
	var out vfs.File
	var w *bufio.Writer
	old := f.offsetCursor()
	neededOffsets(h.File(), size, f.base(), &old, func(r offsetRow) bool {
		if out == nil {
			if out, err = f.dir.fs.Open(name, vfs.Create); err != nil {
				return false
			}
			w, err = bufio.NewWriter(vfs.Appender(out)), out.Truncate(0)
		}
		if err == nil {
			count++
			_, err = w.Write(r.append(w.AvailableBuffer()))
		}
		return err == nil
	})
	if w != nil {
		defer out.Close()
		if err == nil {
			err = w.Flush()
		}
		if err == nil {
			err = synced(out.Sync())
		}
	}
	return count, errors.Join(err, old.err)
}

// neededOffsets yields rows for the batches on both sides of each gap and, if there is a gap, for the
// last batch. An old row takes precedence over the header. A batch that overlaps a neighbour gets no
// new row, because its base offset may be the corrupt one.
func neededOffsets(log vfs.File, size, base int64, old *offsetCursor, yield func(offsetRow) bool) {
	var previous struct {
		offsetRow
		exists, recorded, gap, overlaps bool // gap and overlaps refer to the batch before it
	}
	next, anyGap, more := base, false, true
	emit := func(gapAfter, overlapAfter bool) {
		p := previous
		besideGap := p.exists && (p.gap || gapAfter)
		if more && (p.recorded || (besideGap && !p.overlaps && !overlapAfter)) {
			more = yield(p.offsetRow)
		}
	}
	walkHeaders(log, size, func(r *batchReader) bool {
		row := rowOf(&r.h, r.pos)
		written, recorded := old.recorded(&r.h, r.pos)
		if recorded {
			row.base = written
		}
		gap, overlaps := row.base > next, row.base < next
		emit(gap, overlaps)
		previous.offsetRow, previous.exists, previous.recorded, previous.gap, previous.overlaps = row, true, recorded, gap, overlaps
		next, anyGap = row.base+int64(r.h.LastOffsetDelta)+1, anyGap || gap
		return more
	})
	emit(anyGap, false)
}

// restoreOffsets overwrites each base offset that differs from its row, and rebuilds damaged rows.
// The log must be closed.
func (f *segmentFiles) restoreOffsets(l *Log, size int64) error {
	c := f.offsetCursor()
	if c.count == 0 {
		return nil
	}
	h, err := f.open(suffixLog)
	if err != nil {
		return err
	}
	defer h.Release()
	headers := survey{file: tolerant{File: h.File()}, size: size}
	err = c.each(func(r offsetRow) error {
		found, ok := headers.headerAt(int64(r.position))
		if !ok || found.CRC != r.crc || found.BaseOffset == r.base {
			return nil
		}
		if _, err := h.File().WriteAt(binary.BigEndian.AppendUint64(nil, uint64(r.base)), int64(r.position)); err != nil {
			return err
		}
		return synced(h.File().Sync())
	})
	if err == nil && c.damaged {
		err = f.rebuildOffsets(l)
	}
	return err
}
