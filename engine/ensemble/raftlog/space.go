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

// ballastPieces is the number of files into which the log's reserved disk space (the ballast) is
// split, so that it can be released gradually.
const ballastPieces = 8

// refillInterval is how often the log tries to restore its disk space reserve (the ballast) after
// using some of it.
const refillInterval = time.Second

// openBallast reserves disk space for the log to use when the device is full. It reserves at most
// 1/32 of the device.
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

// ballastSpare returns how much disk space must remain free when the log restores its space reserve
// (the ballast).
func (l *Log) ballastSpare() int64 { return 2 * int64(l.cfg.SegmentBytes) }

// BallastLacks returns how many bytes of the log's disk space reserve (the ballast) were released
// and are not yet reserved again.
func (l *Log) BallastLacks() int64 { return l.ballast.Lacks() }

// writeOrWait writes the frames. If the device is full, it rolls back the partial write, which was
// never acknowledged. It then frees space and retries. To free space, it releases disk space that
// the log reserved in advance (the ballast), or deletes the older of the two snapshots. It returns
// ErrNoSpace if there is nothing left to free. The caller holds fileMu.
func (l *Log) writeOrWait(frames []byte, ends []int) error {
	for {
		err := l.write(frames, ends)
		if !errors.Is(err, ErrNoSpace) {
			return err
		}
		if err := l.rewind(); err != nil {
			return fmt.Errorf("roll back a partial write on a full disk: %w", err)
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

// takeDrop returns and clears the index up to which segments may be deleted.
func (l *Log) takeDrop() uint64 {
	l.pendingMu.Lock()
	defer l.pendingMu.Unlock()
	drop := l.drop
	l.drop = 0
	return drop
}

// putBack requeues frames that could not be written, ahead of any frames appended in the meantime.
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

// rewind rolls the files back to the last flushed write. It removes the newest data first, so that
// a crash in between leaves a valid log. The WAL library is reopened, because its state is unknown
// after an error. The caller holds fileMu.
func (l *Log) rewind() error {
	if err := l.closeWAL(); err != nil && !errors.Is(err, os.ErrInvalid) && !errors.Is(err, os.ErrClosed) {
		return err // The fsync in Close failed, so even data from before the partial write may be lost.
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
	if err := truncateTail(l.deps.FS, l.walDir, tail); err != nil {
		return err
	}
	if err := l.openTail(); err != nil {
		return err
	}
	return l.openWAL(tail.next() - 1)
}

// openWAL opens the WAL library on validated files, and checks that the library reports the
// expected last sequence number.
func (l *Log) openWAL(last uint64) error {
	defer vfs.Begin(l.deps.FS, l.walDir).End()
	var w *wal.Log
	err := vfs.Retry(l.deps.FS, func() (err error) {
		w, err = wal.Open(l.walDir, &wal.Options{
			NoSync: true, SegmentSize: l.cfg.SegmentBytes, SegmentCacheSize: 1, NoCopy: true, AllowEmpty: true,
			DirPerms: 0o750, FilePerms: 0o640,
		})
		return err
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
			Reason: fmt.Sprintf("the WAL library says that the log ends at record %d, but validation says record %d", sees, last)}
	}
	return nil
}

// dropOlderSnapshot frees space by deleting the older snapshot, which is normally kept in case the
// newer snapshot is corrupt. The next flush deletes the segments that only the older snapshot
// needed. The result reports whether a snapshot was deleted.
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
	l.deps.Observer.Log.Warn("no space left on the device; deleting the older of the two snapshots of the znodes", "directory", l.cfg.Dir, "index", old.Index)
	return l.deps.FS.Remove(path.Join(l.snapDir, snapshotName(old.Index))) == nil
}

// lowOnSpace reports whether the log has had to release some of its reserved disk space. In that
// state only one snapshot is kept, along with the log entries after it.
func (l *Log) lowOnSpace() bool { return l.ballast.Lacks() > 0 }

// writeSnapshotAt writes part of a snapshot file. On a full device it may delete the older snapshot
// and release half of the reserved space (ballast), because a new snapshot allows much of the log
// to be deleted.
func (l *Log) writeSnapshotAt(f vfs.File, b []byte, at int64) error {
	for {
		_, err := f.WriteAt(b, at)
		if !errors.Is(err, vfs.ErrNoSpace) || !l.dropOlderSnapshot() && !l.ballast.Release(ballastPieces/2) {
			return err
		}
	}
}

// refill restores the log's disk space reserve (the ballast) if some of it was released and there
// is enough free space. The caller holds fileMu.
func (l *Log) refill(now time.Duration) {
	if now >= l.refillAt && l.lowOnSpace() {
		l.refillAt = now + refillInterval
		l.ballast.Refill(l.ballastSpare())
	}
}
