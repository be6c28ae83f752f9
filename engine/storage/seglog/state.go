package seglog

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"cairn/platform/vfs"
)

// snapshotFiles tracks a Log's producer snapshots. Only the goroutine that writes the log changes
// it.
type snapshotFiles struct {
	snapshots []int64                // offsets of the snapshots, ascending
	sinceSave int64                  // bytes appended since the last snapshot
	state     func(end int64) []byte // returns the producer state to save; see KeepState
	// saving is held while a producer snapshot is written, or while the background integrity check
	// reads a snapshot. Log.mu may be taken while saving is held.
	saving sync.Mutex
}

// SaveProducerState writes blob, the producer state as of offset, to <offset>.snapshot. The file is
// durable after the next Flush. A crash before that may tear it, so the blob must have its own
// checksum. The log keeps one snapshot per segment, plus the newest two. After ErrFull no file is
// left behind.
func (l *Log) SaveProducerState(offset int64, blob []byte) error {
	if err := l.usable(); err != nil {
		return err
	}
	if offset < 0 || offset > l.tail.next || len(blob) > l.dir.cfg.Limits.ProducerStateBytesMax {
		return fmt.Errorf("save the producer state of %v at offset %d (log end offset %d, size %d): %w", l.tp, offset, l.tail.next, len(blob), ErrInvalid)
	}
	if offset < l.tail.next {
		// The recovery point may be beyond this snapshot. Recovery then starts at the snapshot, and
		// relies on the transaction indexes that the caller's replay has just rewritten.
		err := ErrFull
		if len(l.View().late) == 0 {
			_, _, err = l.prepareCheckpoint()
		}
		if err != nil {
			return fmt.Errorf("producer state of %v: %w", l.tp, err)
		}
	}
	name := l.snapshotName(offset)
	l.saving.Lock()
	defer l.saving.Unlock()
	err := l.dir.retryWithBallast(func() error {
		f, err := l.dir.fs.Open(name, vfs.Create)
		if err == nil {
			if err = f.Truncate(0); err == nil {
				_, err = f.WriteAt(blob, 0)
			}
			_ = f.Close()
		}
		return err
	})
	if err != nil {
		_ = l.dir.fs.Remove(name)
		return fmt.Errorf("producer state of %v: %w", l.tp, l.dir.check("write snapshot", err))
	}
	l.mu.Lock()
	l.dirtyNames = append(l.dirtyNames, name)
	l.dirtyDir = true
	l.mu.Unlock()
	if i, found := slices.BinarySearch(l.snapshots, offset); !found {
		l.snapshots = slices.Insert(l.snapshots, i, offset)
	}
	l.sinceSave = 0
	l.thinSnapshots()
	return nil
}

// KeepState registers the function that supplies the producer state at the log end offset, as a
// blob for SaveProducerState. The function may return nil if an append is in progress.
//
// The log calls the function on the writing goroutine whenever it rolls a segment, and saves a
// snapshot at the new segment's base offset (Kafka: UnifiedLog.roll). That snapshot preserves the
// producer state once the earlier segments are deleted. A later snapshot would not be enough,
// because a power failure or a truncation may remove it.
func (l *Log) KeepState(state func(end int64) []byte) { l.state = state }

// saveStateAt saves the producer state at end, the log end offset. A lack of space is logged but is
// not an error.
func (l *Log) saveStateAt(end int64) error {
	if l.state == nil || l.HasProducerState(end) {
		return nil
	}
	blob := l.state(end)
	if blob == nil {
		return nil
	}
	err := l.SaveProducerState(end, blob)
	if err == nil || errors.Is(err, ErrFailed) {
		return err
	}
	l.dir.log.Warn("cannot write the producer snapshot; producer state may be lost after an unclean shutdown", "partition", l.tp.String(), "error", err)
	return nil
}

// saveStateBefore ensures that a producer snapshot covers the segments below the offset base, which
// are about to be deleted. It uses the snapshot at that offset, or else the newest snapshot above
// it. If there is neither, it writes a snapshot now. The snapshot is synced before the new log
// start offset is checkpointed.
func (l *Log) saveStateBefore(base int64) error {
	i, found := slices.BinarySearch(l.snapshots, base)
	if !found && i == len(l.snapshots) {
		if err := l.saveStateAt(l.tail.next); err != nil {
			return err
		}
	}
	if !found {
		i = len(l.snapshots) - 1
	}
	if i < 0 || l.snapshots[i] < base {
		return nil
	}
	if l.snapshots[i] > base {
		// Crash recovery keeps such a snapshot only below the recovery point, which cannot pass
		// records that are durable only in the journal.
		if err := l.journal.syncTo(l.FlushedEnd()); err != nil {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unsyncedSnapshot = l.snapshotName(l.snapshots[i])
	return nil
}

// ProducerState returns the newest producer snapshot at or below the offset atMost; ok is false if
// there is none. The caller owns the blob and must validate it, because a crash may have torn it.
// If it is invalid, call ProducerState again with a limit below the returned offset.
func (l *Log) ProducerState(atMost int64) (offset int64, blob []byte, ok bool, err error) {
	if err := l.usable(); err != nil {
		return 0, nil, false, err
	}
	for i := len(l.snapshots) - 1; i >= 0; i-- {
		offset := l.snapshots[i]
		if offset > atMost {
			continue
		}
		blob, err := readFile(l.dir.fs, l.snapshotName(offset), int64(l.dir.cfg.Limits.ProducerStateBytesMax))
		switch {
		case errors.Is(err, vfs.ErrNotExist) || errors.Is(err, ErrCorrupt):
			continue
		case err != nil:
			return 0, nil, false, fmt.Errorf("producer state of %v: %w", l.tp, l.dir.check("read snapshot", err))
		}
		return offset, blob, true, nil
	}
	return 0, nil, false, nil
}

// HasProducerState reports whether a producer snapshot exists at an offset. It is always true for
// offset 0, which needs no snapshot.
func (l *Log) HasProducerState(offset int64) bool {
	_, found := slices.BinarySearch(l.snapshots, offset)
	return found || offset == 0
}

func (l *Log) snapshotName(offset int64) string {
	return l.path + "/" + offsetName(offset) + suffixSnapshot
}

// keepSnapshots keeps the given producer snapshots up to offset, and durably removes the later
// snapshots. The removal must be durable at once, because the log is about to get different records
// at the removed snapshots' offsets. After a crash, an old snapshot could otherwise be mistaken for
// the state of those new records.
func (l *Log) keepSnapshots(found []int64, offset int64) error {
	if removed, err := removeSnapshotsAfter(l, found, offset); !removed {
		return err
	}
	return syncDir(l.dir.fs, l.path)
}

// removeSnapshotsAfter is Log.keepSnapshots without the sync. It reports whether one is needed.
func removeSnapshotsAfter(l *Log, found []int64, offset int64) (removed bool, err error) {
	slices.Sort(found)
	n, _ := slices.BinarySearch(found, offset+1)
	for _, gone := range found[n:] {
		if err := l.dir.fs.Remove(l.snapshotName(gone)); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return false, err
		}
	}
	l.snapshots = found[:n]
	return n < len(found), nil
}

// thinSnapshots removes the producer snapshots that are neither at a segment's base offset nor
// among the newest two. It also removes the snapshots below the first segment, because the batches
// that follow them are gone. It always keeps the newest snapshot below the recovery point: crash
// recovery would start from that snapshot, and the crash may bring back the deleted segments.
func (l *Log) thinSnapshots() {
	l.mu.Lock()
	trusted, _ := slices.BinarySearch(l.snapshots, l.recoveryPoint)
	l.mu.Unlock()
	kept := l.snapshots[:0]
	for i, offset := range l.snapshots {
		s := segmentFor(l.view.segs, offset)
		if i+1 == trusted || s >= 0 && (i+2 >= len(l.snapshots) || l.view.segs[s].base == offset) {
			kept = append(kept, offset)
			continue
		}
		_ = l.dir.fs.Remove(l.snapshotName(offset))
	}
	l.snapshots = kept
}
