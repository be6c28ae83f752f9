package seglog

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// sequence checks the base offsets and leader epochs of consecutive batches, which the batch CRC
// does not cover. The length and the magic byte need no check here, because a wrong value fails the
// parser or the CRC.
type sequence struct {
	next, end int64 // end offsets of the last batch checked and of the segment
	epochs    epochs
	sums      offsetSums
	offsets   offsetCursor
}

func (v View) sequence(s *segment) sequence {
	_, end := v.extent(s)
	return sequence{next: s.base, end: end, epochs: v.epochs, offsets: s.files.offsetCursor()}
}

// check checks the current batch of r.
func (q *sequence) check(r *batchReader) error {
	h := &r.h
	confirmed, err := q.offsets.check(h, r.pos)
	if err != nil {
		return err
	}
	// There is an offset gap before this batch. Compaction leaves such gaps, but if the batch also
	// overlaps the next batch, its base offset is corrupt.
	if h.BaseOffset > q.next && !confirmed {
		if base, ok := r.nextBaseOffset(); ok && base >= q.next && base < h.NextOffset() {
			return fmt.Errorf("%w: the batch at offset %d overlaps the next batch, at offset %d", errDamaged, h.BaseOffset, base)
		}
	}
	if h.BaseOffset < q.next || h.NextOffset() > q.end {
		return fmt.Errorf("%w: batch offsets %d..%d are outside the expected range %d..%d", errDamaged, h.BaseOffset, h.LastOffset(), q.next, q.end-1)
	}
	if want := q.epochs.at(h.LastOffset()); want >= 0 && want != h.LeaderEpoch {
		return fmt.Errorf("%w: batch at offset %d has leader epoch %d instead of %d", errDamaged, h.BaseOffset, h.LeaderEpoch, want)
	}
	q.next = h.NextOffset()
	q.sums.add(h)
	return nil
}

// nextVerified advances r to the next batch, and checks its CRC, base offset and leader epoch.
func (q *sequence) nextVerified(r *batchReader) (bool, error) {
	ok, err := r.next()
	if err != nil || !ok {
		return false, err
	}
	if err := r.verify(); err != nil {
		return false, err
	}
	return true, q.check(r)
}

// mayHaveGaps reports whether offsets may validly be missing from a segment.
func (v View) mayHaveGaps(s *segment) bool {
	_, end := v.extent(s)
	return ((v.compact || v.Cleaned() > 0) && !v.emptied(s)) || (end < math.MaxInt64 && isWideGap(s.base, end))
}

// mayEndEarly reports whether a segment's last batch may end before the next segment begins.
// Kafka's compaction leaves such segments.
func (v View) mayEndEarly(s *segment) bool {
	_, end := v.extent(s)
	return v.mayHaveGaps(s) && (!v.log.adjoining.covers(end) || isWideGap(s.base, end))
}

// checkEnd checks that a segment does not end early. It is called after the last batch.
func (v View) checkEnd(s *segment, q *sequence) error {
	if q.next < q.end && !v.mayEndEarly(s) {
		return fmt.Errorf("%w: the segment ends at offset %d instead of %d", errDamaged, q.next, q.end)
	}
	return nil
}

// Reader is the kind of reader, which determines what is verified before the bytes are returned.
// Recent appends (see Recent) are never verified, because they are served from the page cache.
type Reader uint8

const (
	// Consumer is a read by a consumer. Data that was not appended recently is verified on its
	// first read, and again if it may have left the page cache (vfs.Residency) or a retention check
	// has run (Log.Retention).
	Consumer Reader = iota
	// Replica is a read by a follower or a coordinator. Data that was not appended recently is
	// verified on every such read. So if the reader finds a bad checksum and retries, the log
	// detects the corruption too, and has it repaired.
	Replica
)

// ReadVerified is like Read, but verifies the checksums, offsets and leader epochs of the batches.
// Corruption is returned as ErrCorrupt, and reported to DirConfig.OnCorrupt.
func (v View) ReadVerified(reader Reader, offset int64, maxBytes int, limitOffset int64, atLeastOne bool) (Span, error) {
	for {
		span, err := v.Read(offset, maxBytes, limitOffset, atLeastOne)
		if err != nil || offset >= min(limitOffset, v.end) || offset >= max(v.RecentFrom(), v.tail.base) {
			return span, err
		}
		s, err := v.verifyRead(reader, offset, &span)
		if err == nil {
			return span, nil
		}
		span.Release()
		if !s.moved(err) {
			return Span{}, fmt.Errorf("read %v at offset %d: %w", v.log.tp, offset, err)
		}
	}
}

// verifyRead verifies the batches in a span (the byte range of a read). It also verifies the
// batches that the look-up skipped to reach the span, because a corrupt header there could have
// hidden the requested batch. If the span contains corruption, it is shortened to end before the
// corrupt batch.
func (v View) verifyRead(reader Reader, offset int64, span *Span) (*segment, error) {
	s := v.segs[max(segmentFor(v.segs, offset), 0)].latest()
	end := span.Position + int64(span.Length)
	if span.Length > 0 { // a full response must not cause a pass over each further partition
		span.segment.files.residency.Check(span.File, span.Length, verifiedPart{span.segment})
		for _, read := range [...]*segment{s, span.segment} {
			if err := v.checkBaseOffsets(read); err != nil {
				return read, err
			}
		}
	}
	if s != span.segment {
		if _, err := v.verifyRange(s, offset, 0); err != nil || span.Length == 0 {
			return s, err
		}
		s = span.segment
	}
	var verified int64
	var err error
	// A consumer continues an earlier verification, if that included the batch before the span.
	switch known, ok := s.files.verified.containing(max(span.Position-1, 0)); {
	case !ok || reader != Consumer:
		verified, err = v.verifyRange(s, offset, end)
	case known.to < end:
		verified, err = v.verifyFrom(s, span.File, known.to, known.next, offset, end)
		verified = max(verified, known.to)
	}
	if errors.Is(err, ErrCorrupt) && verified > span.Position {
		span.Length, err = int(min(verified, end)-span.Position), nil
	}
	return s, err
}

// verifyRange verifies part of a segment. It starts at the index entry before offset, and stops
// once it has passed both the batch that holds offset and the file position end. It returns the
// position after the last valid batch.
func (v View) verifyRange(s *segment, offset, end int64) (verified int64, err error) {
	h, err := s.files.open(suffixLog)
	if err != nil {
		return 0, v.readError(s, 0, err)
	}
	defer h.Release()
	buf := scanBuffers.Get().(*[]byte)
	from, err := v.checkedFloor(s, h.Mapped(), offset, *buf)
	scanBuffers.Put(buf)
	if err != nil {
		return 0, v.readError(s, 0, err)
	}
	return v.verifyFrom(s, h.Mapped(), from, s.base, offset, end)
}

// verifyFrom is verifyRange from the batch at a position of the segment's file. That batch must not
// begin below the offset next.
func (v View) verifyFrom(s *segment, f vfs.File, from, next, offset, end int64) (verified int64, err error) {
	buf := scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(buf)
	size, _ := v.extent(s)
	readAhead := min(max(end-from+batch.HeaderSize, chunkSize), scanSize)
	r, q := newBatchReader(f, from, size, (*buf)[:readAhead]), v.sequence(s)
	q.next = next
	for ok := true; ok && err == nil && (r.pos+r.size < end || q.next <= offset); {
		if ok, err = q.nextVerified(&r); err == nil {
			verified = r.pos + r.size
		}
	}
	if err == nil && verified >= size {
		err = v.checkEnd(s, &q)
	}
	if err != nil {
		return verified, v.readError(s, r.pos, err)
	}
	s.files.verified.add(interval{from, verified, q.next})
	return verified, nil
}

// checkedFloor returns a file position from which to verify the batch that contains offset. That is
// the position of an earlier batch if the index has a correct entry for it, and otherwise 0. An
// earlier batch is needed to check the base offset of the requested batch.
func (v View) checkedFloor(s *segment, f vfs.File, offset int64, buf []byte) (int64, error) {
	position, last, err := v.floor(s, offset-1, buf)
	if err != nil || last < 0 {
		return 0, err
	}
	size, _ := v.extent(s)
	r := newBatchReader(f, position, size, buf[:batch.HeaderSize])
	ok, err := r.next()
	if err != nil && !errors.Is(err, errDamaged) {
		return 0, err
	}
	if !ok || r.h.LastOffset() != last {
		return 0, nil
	}
	return position, nil
}

var scanBuffers = sync.Pool{New: func() any { b := make([]byte, scanSize); return &b }}

// Recent tracks which records of a log were appended recently. Reads do not verify those records,
// because they come from the page cache.
type Recent struct {
	from atomic.Int64 // first recent offset
	next int64        // the log's end at the last call of Age
}

// From returns the offset of the first recent record. It is safe for concurrent use.
func (r *Recent) From() int64 { return r.from.Load() }

// RecentFrom returns the current Recent.From of the view's log.
func (v View) RecentFrom() int64 { return v.log.Recent.From() }

// Age marks the records that were appended before the previous call as no longer recent. The
// goroutine that writes the log calls Age periodically with the log end offset, until Recent.From
// reaches that offset.
func (r *Recent) Age(end int64) {
	r.from.Store(r.next)
	r.next = end
}

// Verified reports whether a read has already verified a file position in the segment that holds
// offset. Consumer reads skip verification there.
func (v View) Verified(offset, position int64) bool {
	_, ok := v.segs[max(segmentFor(v.segs, offset), 0)].latest().files.verified.containing(position)
	return ok
}

// BaseOffsetsVerified reports whether a read has already compared the base offsets of the segment
// that holds offset with their checksums. No read repeats that while the segment stays cached.
func (v View) BaseOffsetsVerified(offset int64) bool {
	return v.segs[max(segmentFor(v.segs, offset), 0)].latest().files.summed.Load()
}

// forgetVerified makes consumer reads verify older data again, which finds damage to cached pages.
func (v View) forgetVerified() {
	for _, s := range v.segs {
		verifiedPart{s}.Forget()
	}
}

// verifiedPart is what reads have verified in a segment's .log file. It implements vfs.Verified.
type verifiedPart struct{ s *segment }

func (p verifiedPart) Extent() (from, to int64) {
	from, to = p.s.files.verified.extent()
	if p.s.files.summed.Load() {
		return 0, max(to, p.s.size)
	}
	return from, to
}

func (p verifiedPart) Forget() {
	p.s.files.verified.clear()
	p.s.files.summed.Store(false)
}

// corrupt reports corruption in one of the log's files to DirConfig.OnCorrupt, and returns the
// error.
func (v View) corrupt(file string, position int64, cause error) error {
	err := &CorruptionError{file, position, cause}
	if report := v.log.dir.cfg.OnCorrupt; report != nil && !v.log.isDeleted() {
		report(v.log.tp, err)
	}
	return err
}

// reportBadIndex reports an offset index that is missing or does not match the log. The read
// continues without the index.
func (v View) reportBadIndex(s *segment) {
	v.log.dir.misleading.Inc()
	if !s.files.gone.Load() && s.files.cut.Load() == math.MaxInt64 {
		_ = v.corrupt(s.files.name(suffixIndex), 0, errors.New("the index is missing, or an entry does not match the log"))
	}
}

// checkActiveTime checks the last time index entry of the active segment against the log. Open
// takes the segment's highest timestamp from that entry.
func (v View) checkActiveTime() error {
	if err := v.checkTime(v.segs[len(v.segs)-1], v.tail.lastTime); !errors.Is(err, ErrOutOfRange) {
		return err
	}
	return nil // the segment has been replaced, and its successor has its own index
}

// checkTime compares an entry of the time index with the batch that it names.
func (v View) checkTime(s *segment, e timeEntry) error {
	if e.timestamp == batch.NoTimestamp {
		return nil
	}
	h, err := s.files.open(suffixLog)
	if err != nil {
		return v.readError(s, 0, err)
	}
	defer h.Release()
	buf := v.log.dir.buffer()
	defer v.log.dir.putBuffer(buf)
	_, found, err := v.locate(s, h.Mapped(), e.offset, *buf)
	switch {
	case err != nil:
		return err
	case found != nil && found.BaseOffset <= e.offset && found.MaxTimestamp == e.timestamp:
		return nil
	case s.files.gone.Load() || v.Cut():
		return ErrOutOfRange
	}
	return v.corrupt(s.files.name(suffixTime), 0, fmt.Errorf("no batch at offset %d has timestamp %d", e.offset, e.timestamp))
}
