package seglog

import (
	"errors"
	"fmt"
	"math"

	"cairn/engine/kafka/batch"
	"cairn/platform/clock"
	"cairn/platform/vfs"
)

// Truncate removes the batch that contains offset and all later batches. If offset is inside a
// batch, the log then ends below offset. The file is truncated in place and sealed, and a new
// segment is started. Existing spans can still read the bytes that remain. An offset below the log
// start offset is handled by TruncateFullyAndStartAt. An offset at or beyond the log end offset
// changes nothing.
//
// The recovery point is lowered durably before anything is truncated, and files are removed durably
// before new ones are created. So a crash leaves either the old log or a prefix of the new one.
func (l *Log) Truncate(offset int64) error {
	if err := l.usable(); err != nil {
		return err
	}
	if offset >= l.tail.next {
		return nil
	}
	if offset < l.view.start || offset < l.view.segs[0].base {
		return l.TruncateFullyAndStartAt(offset)
	}
	if err := l.truncate(offset); err != nil {
		return fmt.Errorf("truncate %v to offset %d: %w", l.tp, offset, err)
	}
	return nil
}

func (l *Log) truncate(offset int64) error {
	i := segmentFor(l.view.segs, offset)
	at := l.view.segs[i]
	size := at.size
	if at.files == l.active {
		size = l.tail.size
	}
	got, err := l.View().findCut(at, size, offset, l.cfg.IndexInterval)
	if err != nil {
		return err
	}
	end := got.tail.next
	start := int64(-1)
	if end < l.view.start {
		// The log start offset was inside a removed batch. Lower it to the new end offset, or it
		// would hide the records appended next.
		start = end
	}
	if err := l.journal.barrier(); err != nil {
		return err
	}
	if err := l.probeInodes(); err != nil {
		return err
	}
	if err := l.gapless.revoke(l); err != nil { // a compacted segment may become the last
		return err
	}
	if err := l.dir.lowerPoint(l, end, start); err != nil {
		return err
	}
	gone := l.view.segs[i+1:]
	l.hide(at.files, got.tail.size, gone)
	if err := l.removeNow(gone); err != nil {
		return err
	}
	if err := l.dir.retryWithBallast(at.files.dropBlocks); err != nil {
		return l.unfinished("remove "+at.files.name(suffixBlocks), err)
	}
	if got.tail.size == 0 {
		err = l.replace(at, i)
	} else {
		err = l.cut(at, i, got.tail, size)
	}
	if err != nil {
		return err
	}
	if err := l.forgetBeyond(end); err != nil {
		return err
	}
	return l.relieveTruncated()
}

// findCut returns what remains of a segment after a truncation. It verifies the batches from the cut
// to the offset, because a corrupt header could cause too much to be removed.
func (v View) findCut(at *segment, size, offset int64, indexInterval int) (loaded, error) {
	verified, err := v.verifyRange(at, offset, 0)
	if err != nil {
		return loaded{}, err
	}
	if _, err := v.verifyAborted(at); err != nil {
		return loaded{}, err
	}
	got, err := v.log.dir.load(at.files, indexInterval, loadPlan{
		base: at.base, size: size, verify: math.MaxInt64, durable: math.MaxInt64, before: offset})
	if err != nil {
		return loaded{}, v.log.dir.check("read the log", err)
	}
	if got.tail.next < offset { // load can start at an earlier index entry than verifyRange
		_, err = v.verifyRange(at, got.tail.next, verified)
	}
	return got, err
}

// hide prepares a truncation, before the files change. It marks the data to be removed as gone, so
// that readers with an older snapshot of the log stop reading it, and closes the writer. Flushes in
// flight need no handling here: lowerPoint has already made sure that they do not report the
// removed data as durable.
func (l *Log) hide(cut *segmentFiles, size int64, gone []*segment) {
	cut.cut.Store(size)
	for _, s := range gone {
		s.files.gone.Store(true)
	}
	if l.writer != nil {
		l.writer.Release()
		l.writer = nil
	}
	l.reserved, l.markers.end = 0, 0
}

// removeNow durably unlinks segments, newest first.
func (l *Log) removeNow(segs []*segment) error {
	if len(segs) == 0 {
		return nil
	}
	for i := len(segs) - 1; i >= 0; i-- {
		if err := l.dir.retryWithBallast(segs[i].files.unlink); err != nil {
			return l.dir.fail("unlink "+segs[i].files.logName, err)
		}
	}
	if err := syncDir(l.dir.fs, l.path); err != nil {
		return l.dir.fail("sync "+l.path, err)
	}
	return nil
}

// cut truncates the files of segment i, seals it, and starts a new segment at its end.
func (l *Log) cut(at *segment, i int, t tail, size int64) error {
	if err := l.dir.retryWithBallast(func() error { return l.dir.commitTail(at.files, &t, size, true) }); err != nil {
		return l.unfinished("truncate "+at.files.logName, err)
	}
	if err := l.dir.retryWithBallast(func() error { _, err := at.files.cutAborted(t.next, !l.recovery.AbortedUnchecked); return err }); err != nil {
		return l.unfinished("truncate "+at.files.name(suffixTxn), err)
	}
	files, err := l.createRequiredFiles(t.next)
	if err != nil {
		return l.unfinished("create a segment after a truncation", err)
	}
	sealed := &segment{base: at.base, end: t.next, size: t.size, files: at.files}
	newest := t.newest
	sealed.newest.Store(&newest)
	l.begin(files, t.next, 0, func(segs []*segment) []*segment { return append(segs[:i:i], sealed) })
	l.markUnindexed(at.files)
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.markDirty(at.files)
}

// replace replaces a segment that is truncated to zero length with an empty file. The file is a new
// inode, so spans of the old file stay readable.
func (l *Log) replace(at *segment, i int) error {
	at.files.gone.Store(true)
	files := newSegmentFiles(l.dir, l.path, at.base)
	err := l.dir.retryWithBallast(func() error {
		// Use .tmp rather than .cleaned, because compaction may be using the .cleaned name for this
		// segment.
		temporary := files.logName + suffixTemporary
		f, err := l.dir.fs.Open(temporary, vfs.Create)
		if err == nil {
			err = f.Close()
		}
		for _, suffix := range [...]string{suffixIndex, suffixTime} {
			if err == nil {
				err = l.dir.truncateIndex(files.name(suffix), 0)
			}
		}
		if err == nil {
			_, err = files.cutAborted(at.base, !l.recovery.AbortedUnchecked)
		}
		if err == nil {
			err = at.files.removeOffsets()
		}
		if err == nil {
			err = l.dir.fs.Rename(temporary, files.logName)
			l.dir.files.Forget(l.dir.fs, files.logName)
		}
		return err
	})
	if err != nil {
		return l.unfinished("replace "+files.logName, err)
	}
	l.begin(files, at.base, 0, func(segs []*segment) []*segment { return segs[:i:i] })
	l.markUnindexed(files)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dirtyDir = true
	return l.markDirty(files)
}

// unfinished fails the log directory after an error in the middle of a truncation or segment
// replacement. Only recovery can read a log in that state.
func (l *Log) unfinished(what string, err error) error { return l.dir.fail(what, err) }

// forgetBeyond removes the snapshots, epochs and pending aborted transactions beyond end.
func (l *Log) forgetBeyond(end int64) error {
	if err := l.keepSnapshots(l.snapshots, end); err != nil {
		return l.unfinished("remove snapshots of "+l.path, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if cut := l.view.epochs.cutEnd(end); len(cut) != len(l.view.epochs) {
		l.view.epochs, l.unsaved = cut, true
	}
	l.view.start = min(l.view.start, end)
	l.view.dropLate(end, math.MaxInt64)
	return nil
}

// TruncateFullyAndStartAt removes all records and restarts the log at offset. A follower uses it
// when the leader's log starts beyond its own end. It blocks on disk I/O, and the empty log is
// durable when it returns.
func (l *Log) TruncateFullyAndStartAt(offset int64) error {
	if err := l.usable(); err != nil {
		return err
	}
	if offset < 0 {
		return fmt.Errorf("truncate %v to offset %d: %w", l.tp, offset, ErrOutOfRange)
	}
	if err := l.resetLog(offset, offset); err != nil {
		return fmt.Errorf("truncate %v and start at offset %d: %w", l.tp, offset, err)
	}
	return nil
}

// StartInside removes all records, restarts the log at the given start offset and appends b. The
// first batch of b must begin below that offset and contain it. A follower uses StartInside when
// DeleteRecords has left the leader's log start offset inside a batch.
//
// The start offset is durable before the batch is written, so a power failure cannot expose the
// records below it. After an error the log is either unchanged, or empty with the new start offset.
// The errors are those of Append.
func (l *Log) StartInside(now clock.Now, start int64, b []byte) (AppendInfo, error) {
	info, err := l.startInside(now, start, b)
	if err != nil {
		return info, fmt.Errorf("start %v inside a batch at offset %d: %w", l.tp, start, err)
	}
	return info, nil
}

func (l *Log) startInside(now clock.Now, start int64, b []byte) (AppendInfo, error) {
	if err := l.usable(); err != nil {
		return AppendInfo{}, err
	}
	h, err := batch.Parse(b)
	if err != nil {
		return AppendInfo{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if h.BaseOffset >= start || h.NextOffset() <= start {
		return AppendInfo{}, fmt.Errorf("%w: the start offset is not inside the batch at offsets %d..%d", ErrInvalid, h.BaseOffset, h.LastOffset())
	}
	if err := l.dir.take(int64(len(b)), l.cfg.Vital); err != nil { // check for space before removing anything
		return AppendInfo{}, err
	}
	if err := l.resetLog(h.BaseOffset, start); err != nil {
		return AppendInfo{}, err
	}
	info, err := l.Append(now, b)
	if l.tail.next < start && l.dir.Failed() == nil {
		// the append failed: leave an empty log, as crash recovery would
		err = errors.Join(err, l.resetLog(start, start))
	}
	return info, err
}

// resetLog empties the log, and gives it a new segment with the given base offset and a new log
// start offset. The start offset either equals the base offset or lies inside the first batch to be
// written.
//
// The log is flushed first. It may be newly created, and its checkpoint entry must not become
// durable before its directory does, or the log would look lost after a crash.
func (l *Log) resetLog(base, start int64) error {
	if _, err := l.job.flush(); err != nil {
		return err
	}
	if err := l.journal.barrier(); err != nil {
		return err
	}
	if err := l.gapless.revoke(l); err != nil {
		return err
	}
	if err := l.dir.lowerPoint(l, base, start); err != nil {
		return err
	}
	l.hide(l.active, 0, l.view.segs)
	if err := l.dir.unlinkDoomed(l); err != nil {
		return err
	}
	err := l.dir.retryWithBallast(func() error { return l.dir.fs.Remove(l.path + "/" + nameEpochs) })
	if err != nil && !isGone(err) {
		return l.unfinished("remove the epochs of "+l.path, err)
	}
	if err := l.dir.retryWithBallast(func() error { return l.keepSnapshots(l.snapshots, -1) }); err != nil {
		return l.unfinished("remove snapshots of "+l.path, err)
	}
	if err := l.removeNow(l.view.segs); err != nil {
		return err
	}
	files, err := l.createRequiredFiles(base)
	if err != nil {
		return l.unfinished("create the first segment of an emptied log", err)
	}
	l.begin(files, base, 0, func([]*segment) []*segment { return nil })
	l.indexing.Lock()
	defer l.indexing.Unlock()
	l.saved, l.hasEpochs = nil, false
	l.mu.Lock()
	defer l.mu.Unlock()
	l.view.late = nil
	l.unsaved = true // a concurrent checkpoint may have saved the epochs just before their file was removed
	return nil
}

// AdvanceStart raises the log start offset, for DeleteRecords or to match the leader's log start
// offset. It returns ErrOutOfRange if offset is beyond the log end offset. If offset is not above
// the current start offset, it only waits for a checkpoint.
//
// The done callback is called once, when the new start offset is durable, and must not block. It
// receives ErrClosed if the log was closed before the offset was checkpointed.
func (l *Log) AdvanceStart(offset int64, done func(error)) error {
	if err := l.usable(); err != nil {
		return err
	}
	if offset > l.tail.next {
		return fmt.Errorf("advance the start of %v to offset %d, beyond the log end offset %d: %w", l.tp, offset, l.tail.next, ErrOutOfRange)
	}
	l.raiseStart(offset)
	l.dir.checkpointStarts(func(err error) {
		if err == nil && !l.startKept(offset) {
			err = fmt.Errorf("advance start of %v to offset %d: %w", l.tp, offset, ErrClosed)
		}
		done(err)
	})
	return nil
}

// startKept reports whether the checkpoint just written has a log start offset at or beyond the
// given offset. The result can be false only if the log was closed in the meantime.
func (l *Log) startKept(offset int64) bool {
	l.mu.Lock()
	closed := l.deleted
	l.mu.Unlock()
	if !closed {
		return true
	}
	d := l.dir
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stored[starts][l.tp] >= offset
}

func (l *Log) raiseStart(offset int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if offset <= l.view.start {
		return
	}
	l.view.start = offset
	if cut := l.view.epochs.cutStart(offset); len(cut) > 0 && (len(cut) != len(l.view.epochs) || cut[0] != l.view.epochs[0]) {
		l.view.epochs, l.unsaved = cut, true
	}
}
