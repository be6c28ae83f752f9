package seglog

import (
	"errors"
	"fmt"
	"slices"

	"cairn/platform/vfs"
)

// swapOrder is the order in which a segment's files are renamed. The .log file is last, so a
// renamed .log file implies that the other files were renamed too.
var swapOrder = [...]string{suffixOffsetSum, suffixTxnSum, suffixTxn, suffixTime, suffixIndex, suffixLog}

// Replace replaces the source segments of a sealed Rewrite with the rewritten segment
// (LocalLog.replaceSegments). Older views continue to work, and read from the new segment.
//
// ErrOutOfRange means that some source segments are gone, or that the log was truncated after the
// Rewrite began. Nothing was changed, and the caller discards the Rewrite. Even a truncation far
// beyond the source segments causes this error: compaction dropped records because their keys had
// newer records, and the truncation may have removed those. After any other error the log directory
// has failed.
//
// The replacement is committed once the .swap names are durable. The old files are then renamed to
// .deleted, and Sweep unlinks them.
func (l *Log) Replace(w *Rewrite) error {
	if err := l.usable(); err != nil {
		return err
	}
	segs := l.view.segs
	i := slices.Index(segs, w.old[0])
	if w.of.Cut() || i < 0 || i+len(w.old) >= len(segs) || !slices.Equal(segs[i:i+len(w.old)], w.old) {
		return fmt.Errorf("replace segment %d of %v: %w", w.tail.base, l.tp, ErrOutOfRange)
	}
	if !w.sealed || w.tail.size == 0 {
		return fmt.Errorf("replace segment %d of %v: %w: the rewritten segment is empty or not sealed", w.tail.base, l.tp, ErrInvalid)
	}
	err := l.journal.barrier()
	if err == nil {
		err = l.swapIn(w, i)
	}
	if err != nil {
		return fmt.Errorf("replace segment %d of %v: %w", w.tail.base, l.tp, l.unfinished("replace "+w.files.logName, err))
	}
	return nil
}

func (l *Log) swapIn(w *Rewrite, i int) error {
	if err := l.renameAll(w.files, suffixCleaned, suffixSwap); err != nil {
		return err
	}
	if err := syncDir(l.dir.fs, l.path); err != nil {
		return err
	}
	s := &segment{base: w.tail.base, end: w.tail.next, size: w.tail.size, files: w.files}
	newest := w.tail.newest
	s.newest.Store(&newest)
	w.files.swapping.Store(true)
	for _, old := range w.old {
		old.files.successor.Store(s)
		old.files.gone.Store(true)
	}
	l.mu.Lock()
	segs := slices.Concat(l.view.segs[:i], []*segment{s}, l.view.segs[i+len(w.old):])
	l.view.segs, l.view.sealedBytes = segs, sealedBytes(segs)
	l.view.dropLate(s.base, w.end) // the new index has the entries that are still needed
	l.dirtyDir = true
	l.mu.Unlock()
	for _, old := range w.old {
		if err := errors.Join(old.files.removeOffsets(), old.files.dropBlocks()); err != nil {
			return err
		}
		if err := l.renameAll(old.files, "", suffixDeleted); err != nil {
			return err
		}
	}
	if err := l.renameAll(w.files, suffixSwap, ""); err != nil {
		return err
	}
	w.files.swapping.Store(false)
	l.dir.doomRenamed(l, w.old)
	return nil
}

// renameAll changes the extra suffix of a segment's files, skipping index files that do not exist.
func (l *Log) renameAll(files *segmentFiles, from, to string) error {
	for _, suffix := range swapOrder {
		name := files.name(suffix)
		// an earlier replacement may have left this name in the file cache
		l.dir.files.Forget(l.dir.fs, name+to)
		err := l.dir.retryWithBallast(func() error { return l.dir.fs.Rename(name+from, name+to) })
		l.dir.files.Forget(l.dir.fs, name+from)
		l.dir.files.Forget(l.dir.fs, name+to)
		if err != nil && (suffix == suffixLog || !errors.Is(err, vfs.ErrNotExist)) {
			return err
		}
	}
	return nil
}

// doomRenamed queues the segments that compaction has replaced, to be unlinked by Dir.Sweep. They
// need not wait for a checkpoint, because the new segment is already durable.
func (d *Dir) doomRenamed(l *Log, segs []*segment) {
	d.mu.Lock()
	for _, s := range segs {
		d.ready = append(d.ready, doomed{log: l, files: s.files, suffix: suffixDeleted})
	}
	d.mu.Unlock()
	d.requestSweep()
}

// moved reports whether err was caused by a concurrent replacement of the segment. The records are
// then in s.latest().
func (s *segment) moved(err error) bool {
	return errors.Is(err, ErrOutOfRange) && s.files.successor.Load() != nil
}

// latest returns the segment that now holds the records of s. That is s itself, unless compaction
// has replaced it.
func (s *segment) latest() *segment {
	for {
		next := s.files.successor.Load()
		if next == nil {
			return s
		}
		s = next
	}
}
