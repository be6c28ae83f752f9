package seglog

import (
	"errors"
	"math"
	"path"
	"sort"
	"sync/atomic"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// segmentFiles represents the files of one segment on disk. After a truncation, a new segment may
// reuse the file names, but it gets a new segmentFiles, and the old value is marked as gone. A
// reader with an older snapshot of the log therefore cannot read the new files by mistake.
type segmentFiles struct {
	dir     *Dir
	logName string // path of the .log file
	// gone is set before the files are unlinked or replaced.
	gone atomic.Bool
	// swapping is set while a replacement segment's files may still have the .swap suffix.
	swapping atomic.Bool
	// successor is the segment that replaced this segment in a compaction, or nil. It is set before
	// the gone flag.
	successor atomic.Pointer[segment]
	// cut is the length to which the .log file was truncated. Older views may have seen a longer
	// file, and must not read beyond this length.
	cut atomic.Int64
	// verified holds the byte ranges of the .log file that reads have verified recently.
	verified ranges
	// residency expires verified and summed when the bytes may have left the page cache.
	residency vfs.Residency
	// timed holds the ranges of offsets in which a lookup has found no record that is newer than its
	// batch's header says. Such files never get other records at the same offsets.
	timed ranges
	// summed is set if a read has recently compared the base offsets with the .offsetsum file.
	summed atomic.Bool
	// rows is a lower bound on the number of rows in the transaction index. It is used to detect a
	// truncated file.
	rows atomic.Int64
	// offsetRows is the number of rows in the .offsets.tmp file, which most segments do not have.
	offsetRows atomic.Int64
	// aborts summarizes the transaction index; nil until a look-up has needed it.
	aborts atomic.Pointer[abortSummary]
	// blocks is the part of the period index that is in memory.
	blocks recentBlocks
}

func newSegmentFiles(d *Dir, partitionPath string, base int64) *segmentFiles {
	f := &segmentFiles{dir: d, logName: partitionPath + "/" + offsetName(base) + suffixLog}
	f.cut.Store(math.MaxInt64)
	return f
}

// name is the path of one of the segment's files.
func (f *segmentFiles) name(suffix string) string {
	return f.logName[:len(f.logName)-len(suffixLog)] + suffix
}

// base returns the segment's base offset.
func (f *segmentFiles) base() int64 {
	base, _, _ := parseOffsetName(path.Base(f.logName))
	return base
}

// open returns a handle on one of the segment's files for reading, or ErrOutOfRange if the segment
// is gone.
func (f *segmentFiles) open(suffix string) (*vfs.Handle, error) {
	name := f.logName
	if suffix != suffixLog {
		name = f.name(suffix)
	}
	var h *vfs.Handle
	err := vfs.ErrNotExist
	if f.swapping.Load() {
		h, err = f.dir.files.Acquire(f.dir.fs, name+suffixSwap, vfs.ReadWrite)
	}
	if errors.Is(err, vfs.ErrNotExist) {
		h, err = f.dir.files.Acquire(f.dir.fs, name, vfs.ReadWrite)
	}
	if f.gone.Load() {
		// The file just opened may belong to a newer segment with the same name.
		if err == nil {
			h.Release()
		}
		return nil, ErrOutOfRange
	}
	return h, err
}

// segment is an immutable description of a segment. The size and end offset of the active segment
// keep changing, so they are stored in View.tail instead.
type segment struct {
	base  int64
	end   int64 // offset after the last record; sealed segments only
	size  int64 // size of the .log file; sealed segments only
	files *segmentFiles
	// newest caches the highest timestamp and its offset. It is nil until first needed.
	newest atomic.Pointer[timeEntry]
}

// segmentFor is the index of the last segment that begins at or before offset, or -1.
func segmentFor(segs []*segment, offset int64) int {
	return sort.Search(len(segs), func(i int) bool { return segs[i].base > offset }) - 1
}

// tail is the state of a growing segment: the active segment, or one being recovered.
type tail struct {
	base int64 // the segment's base offset
	next int64 // offset after the last record
	size int64 // size of the .log file

	// indexOnDisk and timesOnDisk count the entries in the offset index file and the time index
	// file. The two slices hold the entries that are not written yet. Readers share the slices, so
	// entries are only appended, and each slice is replaced once its entries are written.
	indexOnDisk, timesOnDisk int64
	index                    []indexEntry
	times                    []timeEntry
	sinceIndex               int // bytes of log since the last index entry

	lastTime timeEntry // last entry of the time index, on disk or not; timestamp -1 if there is none
	newest   timeEntry // greatest timestamp so far and the last offset of its batch; timestamp -1 if there is none
	first    int64     // max timestamp of the first batch; -1 if unknown or none

	last offsetRow // the last batch, if there is one
}

func newTail(base int64) tail {
	none := timeEntry{timestamp: batch.NoTimestamp, offset: base}
	return tail{base: base, next: base, lastTime: none, newest: none, first: batch.NoTimestamp}
}

// add accounts for a batch at the end of the segment and makes the index entries that are due
// (LogSegment.append).
func (t *tail) add(h *batch.Header, interval int) {
	last := h.LastOffset()
	if h.MaxTimestamp > t.newest.timestamp {
		t.newest = timeEntry{h.MaxTimestamp, last}
	}
	if t.size == 0 {
		t.first = h.MaxTimestamp
	}
	if t.sinceIndex > interval {
		t.index = append(t.index, indexEntry{uint32(last - t.base), uint32(t.size)})
		t.addTime()
		t.sinceIndex = 0
	}
	t.last = rowOf(h, t.size)
	t.sinceIndex += h.Size()
	t.size += int64(h.Size())
	t.next = last + 1
}

// addTime makes a time index entry if the greatest timestamp is above the last entry's
// (TimeIndex.maybeAppend).
func (t *tail) addTime() {
	if t.newest.timestamp > t.lastTime.timestamp {
		t.times = append(t.times, t.newest)
		t.lastTime = t.newest
	}
}

// pendingTimes encodes the buffered time index entries in their file format. pendingIndex does the
// same for the offset index.
func (t *tail) pendingTimes() []byte {
	b := make([]byte, 0, len(t.times)*timeEntrySize)
	for _, e := range t.times {
		b = appendTimeEntry(b, t.base, e)
	}
	return b
}

func (t *tail) pendingIndex() []byte {
	b := make([]byte, 0, len(t.index)*indexEntrySize)
	for _, e := range t.index {
		b = appendIndexEntry(b, e)
	}
	return b
}

// full reports whether either index would exceed indexBytes with another entry. One time index
// entry is reserved for sealing the segment.
func (t *tail) full(indexBytes int64) bool {
	return t.indexOnDisk+int64(len(t.index)) >= indexBytes/indexEntrySize ||
		t.timesOnDisk+int64(len(t.times)) >= indexBytes/timeEntrySize-1 && t.timesOnDisk+int64(len(t.times)) > 0
}

// fits reports whether an offset can be stored as a 32-bit offset relative to the segment's base.
func (t *tail) fits(last int64) bool { return last-t.base <= math.MaxInt32 }
