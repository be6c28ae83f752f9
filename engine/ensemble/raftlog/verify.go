package raftlog

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"cairn/engine/storage/damage"
	"cairn/platform/vfs"
)

// Verified is the outcome of Log.Verify.
type Verified struct {
	Files int
	Bytes int64
	// Segments and Snapshots list the corrupt files. Corrupt segments are repaired by Log.Rewrite,
	// and corrupt snapshots are replaced by the next committed snapshot.
	Segments, Snapshots []*CorruptError
}

// Report returns a damage.Report for the corruption, in the state Repairing.
func (e *CorruptError) Report() damage.Report {
	return damage.Report{Path: path.Join(e.Dir, e.File), Position: max(e.Position, 0), Cause: e.Reason, State: damage.Repairing}
}

// Verify reads the flushed records and the retained snapshots from the device and checks them. It
// keeps one record or chunk in memory at a time, and holds no lock while reading. It may run
// concurrently with any other method, and returns early if the log is closed or has failed.
func (l *Log) Verify() (v Verified) {
	for _, s := range l.flushedSegments() {
		bad := l.verifyFile(l.walDir, segmentName(s.first), func(f vfs.File) error { return l.checkSegment(f, s) })
		// Ignore a segment that was deleted or rewritten during the check.
		if bad != nil && slices.ContainsFunc(l.flushedSegments(), func(now segment) bool { return now.first == s.first }) {
			v.Segments = append(v.Segments, bad)
		}
		v.Files, v.Bytes = v.Files+1, v.Bytes+s.bytes
	}
	for _, s := range l.Snapshots() {
		size, bad := l.VerifySnapshot(s.Index)
		if bad != nil {
			v.Snapshots = append(v.Snapshots, bad)
		}
		v.Files, v.Bytes = v.Files+1, v.Bytes+size
	}
	return v
}

// VerifySnapshot reads a retained snapshot from the device and checks it. A corrupt snapshot is
// replaced by the next one that is committed.
func (l *Log) VerifySnapshot(index uint64) (size int64, bad *CorruptError) {
	l.pendingMu.Lock()
	commits := l.commits
	l.pendingMu.Unlock()
	bad = l.verifyFile(l.snapDir, snapshotName(index), func(f vfs.File) (err error) {
		size, err = checkSnapshot(f, l.snapDir, index)
		return err
	})
	l.pendingMu.Lock()
	defer l.pendingMu.Unlock()
	if bad == nil || !slices.ContainsFunc(l.good, func(s SnapshotID) bool { return s.Index == index }) {
		return size, nil
	}
	// If a snapshot was committed during the check, the file name may now refer to a new file, so
	// do not mark it corrupt. The corruption is still returned, because the caller's repair
	// (writing another snapshot) is harmless either way.
	if commits == l.commits && !slices.Contains(l.corrupt, index) {
		l.corrupt = append(l.corrupt, index)
	}
	return size, bad
}

// flushedSegments returns the segments as of the last flush, or nil if the log is closed or has
// failed.
func (l *Log) flushedSegments() []segment {
	l.fileMu.Lock()
	defer l.fileMu.Unlock()
	if l.isClosed() || l.Failed() != nil {
		return nil
	}
	return slices.Clone(l.segments)
}

// verifyFile runs the check function on a file, bypassing the page cache. A missing or unreadable
// file also counts as corrupt.
func (l *Log) verifyFile(dir, name string, check func(vfs.File) error) *CorruptError {
	if l.isClosed() {
		return nil
	}
	f, err := l.deps.FS.Open(path.Join(dir, name), vfs.ReadOnly)
	if err == nil {
		vfs.DropCache(f, 0, 0)
		err = check(f)
		vfs.DropCache(f, 0, 0) // free the page cache: nothing else reads these files
		_ = f.Close()          // read-only, so a close error does not matter
	}
	var bad *CorruptError
	if err == nil || errors.As(err, &bad) {
		return bad
	}
	return &CorruptError{Dir: dir, File: name, Position: -1, Reason: err.Error()}
}

// checkSegment checks the flushed records of a segment, one at a time.
func (l *Log) checkSegment(f vfs.File, s segment) error {
	in := bufio.NewReaderSize(io.NewSectionReader(f, 0, s.bytes), 64<<10)
	var record []byte
	position := int64(0)
	for seq := s.first; seq < s.next(); seq++ {
		bad := func(reason any) error {
			return &CorruptError{Dir: l.walDir, File: segmentName(s.first), Position: position, Reason: fmt.Sprint(reason)}
		}
		head, err := in.Peek(varintBytesMax + 12)
		if err != nil {
			return bad(err)
		}
		size, n := binary.Uvarint(head)
		if n <= 0 || n > varintBytesMax || size > uint64(s.bytes-position) || size != headerBytes+uint64(binary.BigEndian.Uint32(head[n+8:])) {
			return bad("the record's length does not match its frame's length")
		}
		record = slices.Grow(record[:0], n+int(size))[:n+int(size)]
		if _, err := io.ReadFull(in, record); err != nil {
			return bad(err)
		}
		if got, _, err := decodeRecord(record); err != nil {
			return bad(err)
		} else if got.seq != seq {
			return bad(fmt.Sprintf("found sequence number %d, expected %d", got.seq, seq))
		}
		position += int64(len(record))
	}
	return nil
}

// checkSnapshot reads and verifies a whole snapshot. If it is corrupt, the error is a CorruptError
// whose position is the start of the bad header or chunk.
func checkSnapshot(f vfs.File, dir string, index uint64) (size int64, err error) {
	if size, err = f.Size(); err != nil {
		return 0, err
	}
	r := &snapshotReader{dir: dir, name: snapshotName(index), file: f, size: size}
	m, err := r.head()
	if err == nil && m.Index != index {
		err = r.damaged(0, "the header has the unexpected index %d", m.Index)
	}
	start := int64(0)
	for err == nil && !r.ended {
		start = r.at
		err = r.nextChunk()
	}
	var bad *CorruptError
	if errors.As(err, &bad) {
		bad.Position = start
	}
	return size, err
}
