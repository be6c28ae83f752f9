package seglog

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// SegmentCheck verifies one segment and its indexes in steps, reading from the device rather than
// the page cache. It keeps the files open until Close, and is not safe for concurrent use.
type SegmentCheck struct {
	v       View
	s       *segment
	handles []*vfs.Handle
	log     vfs.File
	r       batchReader
	q       sequence
	index   entryReader
	times   entryReader
	evicted int64     // position up to which the log was dropped from the page cache
	newest  timeEntry // highest timestamp of the batches so far
	timed   timeEntry // last entry of the time index so far
}

// A SegmentCheck evicts the segment from the page cache before reading it. It stays evictAhead
// bytes ahead of the read position, and evicts in units of evictUnit. The margin is needed because
// a single batch may be longer than what one Step call is asked to read.
const (
	evictAhead = 8 << 20
	evictUnit  = 2 << 20
)

// SegmentEnd returns the end offset of the segment that contains offset, or of the first segment if
// offset is below it. last is true for the active segment.
func (v View) SegmentEnd(offset int64) (end int64, last bool) {
	if i := max(segmentFor(v.segs, offset), 0) + 1; i < len(v.segs) {
		return v.segs[i].base, false
	}
	return v.end, true
}

// CheckSegment starts verifying the segment that contains offset, or the first segment if offset is
// below it. It returns ErrOutOfRange if the segment was removed or replaced after the view was
// taken.
func (v View) CheckSegment(offset int64) (*SegmentCheck, error) {
	s := v.segs[max(segmentFor(v.segs, offset), 0)]
	none := timeEntry{batch.NoTimestamp, s.base}
	c := &SegmentCheck{v: v, s: s, q: v.sequence(s), newest: none, timed: none}
	if err := v.checkNames(s); err != nil {
		return nil, fmt.Errorf("verify segment %d of %v: %w", s.base, v.log.tp, err)
	}
	for _, suffix := range [...]string{suffixLog, suffixIndex, suffixTime} {
		h, err := s.files.open(suffix)
		if err != nil {
			c.Close()
			return nil, fmt.Errorf("verify segment %d of %v: %w", s.base, v.log.tp, v.readError(s, 0, err))
		}
		c.handles = append(c.handles, h)
	}
	size, _ := v.extent(s)
	c.log = c.handles[0].File()
	c.r = newBatchReader(tolerant{File: c.log}, 0, size, make([]byte, scanSize))
	c.index = c.entries(1, suffixIndex, indexEntrySize, v.tail.indexOnDisk)
	c.times = c.entries(2, suffixTime, timeEntrySize, v.tail.timesOnDisk)
	return c, nil
}

// checkNames checks that a segment's files still exist by name, since an open file stays readable
// after it is unlinked.
func (v View) checkNames(s *segment) error {
	suffixes := []string{suffixLog, suffixIndex, suffixTime}
	if s.files.rows.Load() > 0 && !v.log.recovery.AbortedUnchecked {
		suffixes = append(suffixes, suffixTxn, suffixTxnSum)
	}
	for _, suffix := range suffixes {
		swapping := s.files.swapping.Load()
		if _, err := v.log.dir.fs.Stat(s.files.name(suffix)); errors.Is(err, vfs.ErrNotExist) && !swapping {
			if s.base < v.log.View().FirstOffset() {
				return ErrOutOfRange // retention has removed it
			}
			return v.indexError(s, &CorruptionError{s.files.name(suffix), 0, errors.New("the file is missing")})
		}
	}
	return nil
}

func (c *SegmentCheck) sealed() bool { return c.s != c.v.segs[len(c.v.segs)-1] }

func (c *SegmentCheck) entries(handle int, suffix string, size int, active int64) entryReader {
	f := c.handles[handle].File()
	vfs.DropCache(f, 0, 0)
	length := active * int64(size)
	if c.sealed() {
		length, _ = f.Size() // an error is then reported as an empty index
	}
	return entryReader{name: c.s.files.name(suffix), size: size, left: length, from: bufio.NewReader(io.NewSectionReader(tolerant{File: f}, 0, length))}
}

// Step verifies about bytesMax further bytes and returns how many it has read. Damage is ErrCorrupt,
// and is reported to DirConfig.OnCorrupt. Other errors: ErrOutOfRange, ErrFailed.
func (c *SegmentCheck) Step(bytesMax int64) (read int64, done bool, err error) {
	from := c.r.pos + c.r.size
	// Drop the cached pages before reading, to verify what is on the device. Drop them again
	// afterwards, to leave the page cache to the data that clients use.
	if until := min(from+evictAhead, c.r.end) &^ (evictUnit - 1); until >= c.evicted {
		vfs.DropCache(c.log, c.evicted, until+evictUnit-c.evicted)
		c.evicted = until + evictUnit
	}
	defer func() { vfs.DropCache(c.log, from&^(evictUnit-1), from%evictUnit+max(read, 1)) }()
	for c.r.pos+c.r.size < from+bytesMax {
		ok, err := c.q.nextVerified(&c.r)
		if err != nil {
			return read, false, c.v.readError(c.s, c.r.pos, err)
		}
		if !ok {
			n, err := c.finish()
			return read + n, true, err
		}
		read += c.r.size
		if err := c.checkEntries(); err != nil {
			return read, false, c.v.indexError(c.s, err)
		}
	}
	return read, false, nil
}

// checkEntries checks the index entries that point at or before the current batch.
func (c *SegmentCheck) checkEntries() error {
	h := &c.r.h
	if h.MaxTimestamp > c.newest.timestamp {
		c.newest = timeEntry{h.MaxTimestamp, h.LastOffset()}
	}
	if b := c.index.peek(); b != nil && int64(binary.BigEndian.Uint32(b[4:])) <= c.r.pos {
		if int64(binary.BigEndian.Uint32(b[4:])) != c.r.pos || c.s.base+int64(binary.BigEndian.Uint32(b)) != h.LastOffset() {
			return c.index.wrong()
		}
		c.index.skip()
	}
	if b := c.times.peek(); b != nil {
		e := timeEntry{int64(binary.BigEndian.Uint64(b)), c.s.base + int64(binary.BigEndian.Uint32(b[8:]))}
		if e.offset > h.LastOffset() {
			return nil
		}
		if e != c.newest {
			return c.times.wrong()
		}
		c.timed = e
		c.times.skip()
	}
	return nil
}

// finish runs the checks that are possible only after the segment's last batch has been read.
func (c *SegmentCheck) finish() (int64, error) {
	if err := c.v.checkEnd(c.s, &c.q); err != nil {
		return 0, c.v.readError(c.s, c.r.pos, err)
	}
	if c.sealed() {
		if err := c.v.checkSums(c.s, &c.q); err != nil {
			return 0, err
		}
	}
	if err := c.v.verifyOffsetRows(c.s); err != nil {
		return 0, err
	}
	switch {
	case c.index.left > 0:
		return 0, c.v.indexError(c.s, c.index.wrong())
	case c.times.left > 0 || c.sealed() && c.timed != c.newest:
		return 0, c.v.indexError(c.s, c.times.wrong())
	}
	n, err := c.v.verifyAborted(c.s)
	return n + c.index.position + c.times.position, err
}

// Close releases the files.
func (c *SegmentCheck) Close() {
	for _, h := range c.handles {
		h.Release()
	}
	c.handles = nil
}

// entryReader reads the entries of an index file in order.
type entryReader struct {
	name           string
	size           int
	position, left int64 // bytes read so far, and bytes remaining
	from           *bufio.Reader
}

// peek returns the next entry, or nil if no complete entry remains.
func (e *entryReader) peek() []byte {
	b, err := e.from.Peek(e.size)
	if err != nil {
		return nil
	}
	return b
}

func (e *entryReader) skip() {
	n, _ := e.from.Discard(e.size) // cannot fail after peek
	e.position, e.left = e.position+int64(n), e.left-int64(n)
}

func (e *entryReader) wrong() error {
	return &CorruptionError{e.name, e.position, errors.New("the index entry does not match the log")}
}
