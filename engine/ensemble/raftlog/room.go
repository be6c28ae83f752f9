package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path"
	"time"

	"github.com/tidwall/wal"

	"cairn/platform/vfs"
)

// ballastPieces is how many pieces Config.BallastBytes is held in.
const ballastPieces = 8

// refillInterval is how often a log whose ballast was used looks whether there is room for it
// again.
const refillInterval = time.Second

// openBallast holds space of the device for what the log must write when all else is full. A small
// device gives a 32nd part of it.
func (l *Log) openBallast() {
	if l.cfg.BallastBytes <= 0 {
		return
	}
	bytes := l.cfg.BallastBytes
	if u, err := l.deps.FS.Usage(l.cfg.Dir); err == nil {
		bytes = min(bytes, int64(min(u.Total, 1<<60)/32))
	}
	l.ballast = vfs.OpenBallast(l.deps.FS, path.Join(l.cfg.Dir, "ballast."), ballastPieces, max(bytes/ballastPieces&^4095, 4096))
	l.ballast.Refill(l.ballastSpare())
}

// ballastSpare is what the ballast leaves free when it is filled again.
func (l *Log) ballastSpare() int64 { return 2 * int64(l.cfg.SegmentBytes) }

// BallastLacks is how many bytes of the log's ballast were used and are not held again.
func (l *Log) BallastLacks() int64 { return l.ballast.Lacks() }

// writeOrWait writes the frames. Where the device has no room for them it takes back what the
// library has written of them, which nobody was told of, gives up what can be spared and tries
// again. ErrNoRoom: there is nothing more to give up. fileMu is held.
func (l *Log) writeOrWait(frames []byte, ends []int) error {
	for {
		err := l.write(frames, ends)
		if !errors.Is(err, ErrNoRoom) {
			return err
		}
		if err := l.rewind(); err != nil {
			return fmt.Errorf("take back records for which there was no room: %w", err)
		}
		if l.ballast.Release(0) {
			continue
		}
		if !l.dropOlderSnapshot() {
			return err
		}
		if err := l.dropSegments(l.takeDrop()); err != nil {
			return err
		}
	}
}

// takeDrop is up to where the log may be let go of.
func (l *Log) takeDrop() uint64 {
	l.pendingMu.Lock()
	defer l.pendingMu.Unlock()
	drop := l.drop
	l.drop = 0
	return drop
}

// putBack queues frames again, before those that came since.
func (l *Log) putBack(frames []byte, ends []int, drop uint64, r *rewrite) {
	l.pendingMu.Lock()
	defer l.pendingMu.Unlock()
	if l.closed {
		return
	}
	if l.rewrite != nil {
		l.rewrite.covers += len(ends)
	} else {
		l.rewrite = r
	}
	began := len(frames)
	frames = append(frames, l.pending...)
	for _, end := range l.ends {
		ends = append(ends, began+end)
	}
	l.spare, l.spareEnd = l.pending[:0], l.ends[:0]
	l.pending, l.ends, l.drop = frames, ends, max(l.drop, drop)
}

// rewind brings the files back to the last write that was flushed, newest first, so that after a
// crash in between the log still ends with whole records. The library is opened anew: after an
// error its own state is not known. fileMu is held.
func (l *Log) rewind() error {
	if err := l.wal.Close(); err != nil && !errors.Is(err, os.ErrInvalid) && !errors.Is(err, os.ErrClosed) {
		return err // its last sync: what was there before may be lost
	}
	l.wal = nil
	tail := &l.segments[len(l.segments)-1]
	found, err := list(l.deps.FS, l.walDir)
	if err != nil {
		return err
	}
	for i := len(found.segments) - 1; i >= 0 && found.segments[i] > tail.first; i-- {
		if err := l.deps.FS.Remove(path.Join(l.walDir, segmentName(found.segments[i]))); err != nil {
			return err
		}
	}
	if err := l.deps.FS.SyncDir(l.walDir); err != nil {
		return err
	}
	if err := shorten(l.deps.FS, l.walDir, tail); err != nil {
		return err
	}
	if err := l.openTail(); err != nil {
		return err
	}
	return l.openWAL(tail.next() - 1)
}

// openWAL opens the library on files that were validated and end with the record of sequence last.
func (l *Log) openWAL(last uint64) error {
	w, err := wal.Open(l.walDir, &wal.Options{
		NoSync: true, SegmentSize: l.cfg.SegmentBytes, SegmentCacheSize: 1, NoCopy: true, AllowEmpty: true,
		DirPerms: 0o750, FilePerms: 0o640,
	})
	if err != nil {
		return fmt.Errorf("open the raft log %s: %w", l.walDir, err)
	}
	l.wal = w
	sees, err := w.LastIndex()
	if err != nil {
		return fmt.Errorf("open the raft log %s: %w", l.walDir, err)
	}
	if sees != last {
		return &CorruptError{Dir: l.walDir, File: ".", Position: -1,
			Reason: fmt.Sprintf("the library sees %d records, our reader %d", sees, last)}
	}
	return nil
}

// dropOlderSnapshot removes the snapshot that is kept in case the newest is damaged, and what of
// the log only it needs, with the next flush. It reports whether there was one.
func (l *Log) dropOlderSnapshot() bool {
	l.pendingMu.Lock()
	if len(l.good) < 2 {
		l.pendingMu.Unlock()
		return false
	}
	old := l.good[0]
	l.good = append([]SnapshotID(nil), l.good[1:]...)
	l.drop = max(l.drop, l.good[0].Index)
	l.pendingMu.Unlock()
	l.deps.Observer.Log.Warn("no space left on the device: the older of the ensemble's two snapshots is given up", "directory", l.cfg.Dir, "index", old.Index)
	return l.deps.FS.Remove(path.Join(l.snapDir, snapshotName(old.Index))) == nil
}

// lean says that the device is short of space: one snapshot is kept, and no more of the log than it
// needs.
func (l *Log) lean() bool { return l.ballast.Lacks() > 0 }

// writeSnapshotAt writes bytes of a snapshot's file. One more snapshot lets go of much of the log,
// hence what it may use.
func (l *Log) writeSnapshotAt(f vfs.File, b []byte, at int64) error {
	for {
		_, err := f.WriteAt(b, at)
		if !errors.Is(err, vfs.ErrNoSpace) || !l.dropOlderSnapshot() && !l.ballast.Release(ballastPieces/2) {
			return err
		}
	}
}

// refill holds the ballast again where there is room for it. fileMu is held.
func (l *Log) refill(now time.Duration) {
	if now >= l.refillAt && l.lean() {
		l.refillAt = now + refillInterval
		l.ballast.Refill(l.ballastSpare())
	}
}
