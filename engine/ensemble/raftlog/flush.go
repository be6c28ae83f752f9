package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path"

	"github.com/tidwall/wal"

	"cairn/platform/vfs"
)

// Flush writes everything appended before the call as one batch, and makes it durable. It is called
// by the device's flush scheduler (package syncer, class Raft).
//
// ErrNoSpace means that the device is full: nothing is lost, and a later Flush retries. Any other
// error is permanent and is returned by every later Flush and Append. After a failed flush the
// kernel may have dropped the dirty pages, so a retry could succeed without writing them.
func (l *Log) Flush() error {
	l.fileMu.Lock()
	defer l.fileMu.Unlock()
	taken, drop, rewrite, err := l.take()
	if err != nil {
		return err
	}
	frames, ends := taken.bytes, taken.ends
	if len(ends) > 0 {
		began := l.deps.Clock.Now().Mono
		if err := l.writeOrWait(frames, ends); errors.Is(err, ErrNoSpace) {
			l.putBack(frames, ends, drop, rewrite)
			return err
		} else if err != nil {
			return l.fail(err)
		}
		took := l.deps.Clock.Now().Mono - began
		l.flushSeconds.Observe(took.Seconds())
		l.fsyncTime.Add(took.Milliseconds())
		l.flushed.Inc()
		l.appended.Add(len(frames))
	}
	if rewrite != nil {
		if err := l.replaceSegments(rewrite, taken); err != nil {
			return l.fail(err)
		}
	}
	l.spare, l.spareEnd = frames[:0], ends[:0]
	if cap(l.spare) > 4<<20 {
		l.spare, l.batch = nil, wal.Batch{} // free the buffers after a burst, including the WAL library's
	}
	if drop > 0 {
		if err := l.dropSegments(drop); err != nil {
			return l.fail(err)
		}
	}
	l.refill(l.deps.Clock.Now().Mono)
	return nil
}

// take returns the work that is queued for Flush, and empties the queue. The work consists of the
// appended frames, the index up to which segments may be deleted, and a requested rewrite of the
// log.
func (l *Log) take() (taken frames, drop uint64, r *rewrite, err error) {
	l.pendingMu.Lock()
	defer l.pendingMu.Unlock()
	if err := l.refuse(); err != nil {
		return frames{}, 0, nil, err
	}
	taken, drop, r = frames{l.pending, l.ends}, l.drop, l.rewrite
	l.pending, l.ends, l.drop, l.rewrite = l.spare, l.spareEnd, 0, nil
	l.spare, l.spareEnd = nil, nil
	return taken, drop, r, nil
}

// write fills in the frames' sequence numbers and checksums, passes the frames to the WAL library
// as one batch, and flushes them. It also flushes the directory if the library started a new
// segment. The caller holds fileMu.
func (l *Log) write(frames []byte, ends []int) error {
	synced := l.Synced()
	if err := l.preallocate(len(frames) + len(ends)*varintBytesMax); err != nil {
		return err
	}
	l.batch.Clear()
	began := 0
	for i, end := range ends {
		b := frames[began:end]
		binary.BigEndian.PutUint64(b[16:], synced.Seq+uint64(i)+1)
		seal(b, uint32(i))
		l.batch.Write(synced.Seq+uint64(i)+1, b)
		began = end
	}
	if err := l.writeBatch(); vfs.FoundNoSpace(err) && l.wal != nil {
		return fmt.Errorf("%w: write a batch of size %d after record %d: %w", ErrNoSpace, len(ends), synced.Seq, err)
	} else if err != nil {
		return fmt.Errorf("write a batch of size %d after record %d: %w", len(ends), synced.Seq, err)
	}
	added := l.follow(frames, ends)
	l.unproven = true
	if len(added) > 0 {
		if err := l.syncNewSegments(added); err != nil {
			return err
		}
	}
	if err := l.tail.file.Sync(); err != nil {
		return fmt.Errorf("flush after record %d: %w", synced.Seq, err)
	}
	tail := &l.segments[len(l.segments)-1]
	l.pendingMu.Lock()
	l.synced = Position{File: segmentName(tail.first), Length: tail.bytes, Seq: synced.Seq + uint64(len(ends))}
	l.pendingMu.Unlock()
	return nil
}

// writeBatch passes the batch to the WAL library, which opens files itself. If that lacks a descriptor
// or memory, the partial write is rolled back and repeated.
func (l *Log) writeBatch() error {
	var failed, final error
	err := vfs.Retry(l.deps.FS, func() error {
		if failed != nil {
			if final = l.rewind(); final != nil {
				return nil
			}
		}
		defer vfs.Begin(l.deps.FS, l.walDir).End()
		failed = l.wal.WriteBatch(&l.batch)
		return failed
	})
	if final != nil {
		return fmt.Errorf("roll back a partial write: %w", final)
	}
	return err
}

// follow updates the list of segments after a batch was written, and returns the first sequence
// number of each new segment. The caller must flush the directory entries of new segments, but the
// WAL library does not report when it starts one. So follow repeats the library's rule for rolling
// a segment, and syncNewSegments checks that the predicted files exist.
func (l *Log) follow(frames []byte, ends []int) (added []uint64) {
	start := func(first uint64) *segment {
		l.segments = append(l.segments, segment{first: first})
		added = append(added, first)
		return &l.segments[len(l.segments)-1]
	}
	tail := &l.segments[len(l.segments)-1]
	if tail.bytes > int64(l.cfg.SegmentBytes) {
		tail = start(tail.next())
	}
	began := 0
	for _, end := range ends {
		b := frames[began:end]
		began = end
		tail.count++
		tail.bytes += int64(varintBytes(uint64(len(b))) + len(b))
		switch f := header(b); f.kind {
		case kindEntry:
			tail.indexMax = max(tail.indexMax, f.index)
		case kindHardState:
			l.durableHardState = HardState{Term: f.term, Vote: binary.BigEndian.Uint64(b[headerBytes:]), Commit: f.index}
		case kindMarker:
			if f.index > 0 { // otherwise it holds Promises, and no hard state follows
				l.markSeq = f.seq
			}
		}
		if tail.bytes >= int64(l.cfg.SegmentBytes) {
			tail = start(tail.next())
		}
	}
	return added
}

// syncNewSegments makes the directory entries of new segments durable, and opens the last segment.
// The WAL library has already flushed the contents of the earlier segments.
func (l *Log) syncNewSegments(added []uint64) error {
	for _, first := range added {
		if _, err := l.deps.FS.Stat(path.Join(l.walDir, segmentName(first))); err != nil {
			return fmt.Errorf("the WAL library did not create the expected segment %s: %w", segmentName(first), err)
		}
	}
	if err := l.deps.FS.SyncDir(l.walDir); err != nil {
		return fmt.Errorf("flush directory %s: %w", l.walDir, err)
	}
	if err := l.openTail(); err != nil {
		return err
	}
	// Clear the WAL library's cache, which would otherwise keep the previous segment in memory
	// although nothing reads it.
	return l.wal.ClearCache()
}

// dropSegments deletes obsolete segments, oldest first, so the log stays valid if the deletion is
// interrupted. A segment is obsolete if it has no entry above index and it ends before the last
// snapshot marker record, after which the hard state was written again.
//
// The WAL library's TruncateFront is not used because it rewrites a segment, which is safe only if
// the file system orders renames and deletions. The caller holds fileMu.
func (l *Log) dropSegments(index uint64) error {
	n := 0
	for n < len(l.segments)-1 {
		s := &l.segments[n]
		if s.indexMax > index || s.next() > l.markSeq {
			break
		}
		if err := l.deps.FS.Remove(path.Join(l.walDir, segmentName(s.first))); err != nil {
			return fmt.Errorf("delete segment %s: %w", segmentName(s.first), err)
		}
		if err := l.deps.FS.SyncDir(l.walDir); err != nil {
			return fmt.Errorf("flush directory %s: %w", l.walDir, err)
		}
		n++
	}
	l.segments = append([]segment(nil), l.segments[n:]...)
	return nil
}

// MarkSnapshot tells the log that a snapshot's file has been committed. The next Flush writes a
// snapshot marker record and the last appended hard state. It then deletes the segments whose
// entries are covered by every retained snapshot.
func (l *Log) MarkSnapshot(m SnapshotID) error {
	l.pendingMu.Lock()
	defer l.pendingMu.Unlock()
	if err := l.refuse(); err != nil {
		return err
	}
	// Write the snapshot marker record before the hard state, so that the hard state is never in an
	// earlier segment than the marker. dropSegments may delete the segments before the marker, and
	// would otherwise delete the hard state.
	l.push(frame{kind: kindMarker, index: m.Index, term: m.Term})
	l.push(hardStateFrame(l.hardState))
	if len(l.good) == snapshotsKept || len(l.good) > 0 && l.lowOnSpace() {
		l.drop = l.good[0].Index
	}
	return nil
}

// header decodes the header of a frame that this process encoded, without validating it.
func header(b []byte) frame {
	return frame{kind: kind(b[1]), seq: binary.BigEndian.Uint64(b[16:]), term: binary.BigEndian.Uint64(b[24:]), index: binary.BigEndian.Uint64(b[32:])}
}

// varintBytesMax is the maximum size of a record's length prefix, since a frame is smaller than 4
// GiB.
const varintBytesMax = 5

func varintBytes(v uint64) int {
	n := 1
	for v >= 0x80 {
		v >>= 7
		n++
	}
	return n
}
