package raftlog

import (
	"errors"
	"fmt"
	"path"

	"cairn/platform/vfs"
)

// The active segment is filled with zeros for preallocWrites writes like the current one, within
// these bounds. The flush that writes the zeros delays its clients: 128 KiB take 13 ms on an SD card.
const (
	preallocWrites                  = 8
	preallocBytesMin, preallocBytes = 16 << 10, 128 << 10
)

// zeros is the buffer that preallocate writes repeatedly.
var zeros [preallocBytesMin]byte

// tail is this package's own file handle for the active segment, separate from the WAL library's
// handle. It is used to flush with fdatasync, because the library offers only fsync, and to
// preallocate the segment with zeros. A flush within preallocated blocks changes no metadata, which
// saves writes to the file system's journal and to the SD card.
type tail struct {
	file vfs.File
	// zeroedTo is the file position at which the preallocated zeros end. If it is at or before the
	// end of the last record, no space is preallocated.
	zeroedTo int64
}

// openTail opens the active segment, which the WAL library has created, and closes the previous
// segment. The previous segment needs no truncation, because records have overwritten all its
// preallocated zeros. The caller holds fileMu, unless the log is not shared yet.
func (l *Log) openTail() (err error) {
	left := l.tail.file
	l.tail = tail{}
	if left != nil {
		if err := left.Close(); err != nil {
			return fmt.Errorf("close the previous segment of the raft log: %w", err)
		}
	}
	l.tail.file, err = l.deps.FS.Open(path.Join(l.walDir, segmentName(l.segments[len(l.segments)-1].first)), vfs.ReadWrite)
	if err != nil {
		l.tail.file = nil
		return fmt.Errorf("open the last segment of the raft log: %w", err)
	}
	return nil
}

// preallocate extends the active segment with zeros if a write of n bytes would end beyond the
// existing zeros. Flushing a write within the zeros is cheaper, because the file's size does not
// change.
//
// Large writes skip preallocation, because the zeros would cost more than they save. Zeros never
// extend beyond SegmentBytes, so only the last segment can end in zeros. A full device is not an
// error here, because the records themselves may still fit.
func (l *Log) preallocate(n int) error {
	s := &l.segments[len(l.segments)-1]
	end := s.bytes + int64(n)
	if n > preallocBytes/preallocWrites || end <= l.tail.zeroedTo || end >= int64(l.cfg.SegmentBytes) {
		return nil
	}
	at := max(l.tail.zeroedTo, s.bytes)
	end = min(s.bytes+int64(max(preallocWrites*n, preallocBytesMin)), int64(l.cfg.SegmentBytes))
	for at < end {
		piece := zeros[:min(int64(len(zeros)), end-at)]
		if _, err := l.tail.file.WriteAt(piece, at); errors.Is(err, vfs.ErrNoSpace) {
			return nil
		} else if err != nil {
			return fmt.Errorf("preallocate segment %s: %w", segmentName(s.first), err)
		}
		at += int64(len(piece))
		l.tail.zeroedTo = at
	}
	return nil
}
