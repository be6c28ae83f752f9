package seglog

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"cairn/platform/vfs"
)

// snapshotFiles is what a Log knows of its snapshots of producers. It is the owner's.
type snapshotFiles struct {
	snapshots []int64                // their offsets, ascending
	sinceSave int64                  // bytes appended since the last of them
	state     func(end int64) []byte // see KeepState
	// saving is held while a snapshot is written, or read by the scrub on its goroutine. Log.mu may
	// be taken while it is held.
	saving sync.Mutex
}

// SaveProducerState stores a blob that describes the producers before offset, in <offset>.snapshot.
// It becomes durable with the next Flush, and may be torn by a crash before: the blob carries its
// own checksum. One is kept for each segment, and the newest two. ErrFull leaves nothing behind.
func (l *Log) SaveProducerState(offset int64, blob []byte) error {
	if err := l.usable(); err != nil {
		return err
	}
	if offset < 0 || offset > l.tail.next || len(blob) > l.dir.cfg.Limits.ProducerStateBytesMax {
		return fmt.Errorf("producer state of %v at offset %d of %d, %d bytes: %w", l.tp, offset, l.tail.next, len(blob), ErrInvalid)
	}
	name := l.snapshotName(offset)
	l.saving.Lock()
	defer l.saving.Unlock()
	err := l.dir.insist(func() error {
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

// KeepState says who knows the producers' state at the log's end, as a blob for SaveProducerState;
// nil where it does not know that of an append under way. It is asked on the owner's goroutine,
// where a segment begins: once those before are gone, only a snapshot that stands there outlives
// any power cut and any truncation, for both may take all that is behind. (Kafka: UnifiedLog.roll.)
func (l *Log) KeepState(state func(end int64) []byte) { l.state = state }

// saveStateAt saves the producers' state at the log's end, where a segment begins. Without room for
// it, the log goes on.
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
	l.dir.log.Warn("producer snapshot not written; an unclean start may forget producers", "partition", l.tp.String(), "error", err)
	return nil
}

// saveStateBefore looks for a snapshot when what is before base is about to go. It is the one at
// base, else the newest behind, else one that is made now. It is durable before a checkpoint holds
// the new start.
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
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unkept = l.snapshotName(l.snapshots[i])
	return nil
}

// ProducerState returns the newest blob at or below offset; ok is false if there is none. The blob
// is the caller's. It may be torn: the caller checks it and asks again below its offset.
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

// HasProducerState reports whether nothing needs to be saved at an offset: there is a snapshot, or
// no record was ever before it.
func (l *Log) HasProducerState(offset int64) bool {
	_, found := slices.BinarySearch(l.snapshots, offset)
	return found || offset == 0
}

func (l *Log) snapshotName(offset int64) string {
	return l.path + "/" + offsetName(offset) + suffixSnapshot
}

// keepSnapshots takes over a list of snapshots and removes those beyond offset, durably: after a
// crash they would be taken for the state of the records that are there by then, which may survive
// a power cut that nothing was flushed before.
func (l *Log) keepSnapshots(found []int64, offset int64) error {
	slices.Sort(found)
	n, _ := slices.BinarySearch(found, offset+1)
	for _, gone := range found[n:] {
		if err := l.dir.fs.Remove(l.snapshotName(gone)); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
	}
	l.snapshots = found[:n]
	if n == len(found) {
		return nil
	}
	return syncDir(l.dir.fs, l.path)
}

// thinSnapshots removes snapshots that neither stand at the beginning of a segment nor are among
// the newest two, and those below the first segment: what lay between is gone, and with it what it
// did to the producers. The newest that a start after a crash would take stays, for such a start
// may find segments that went, too.
func (l *Log) thinSnapshots() {
	l.mu.Lock()
	trusted, _ := slices.BinarySearch(l.snapshots, l.vouched)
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
