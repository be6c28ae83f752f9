package seglog

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"cairn/engine/broker/batch"
	"cairn/platform/vfs"
)

// sequence checks the header fields that the batch CRC does not cover. The length and the magic
// byte need no rule here: a wrong one fails the parser or the CRC.
type sequence struct {
	next, end int64 // offsets: after the last batch checked, and after the segment
	epochs    epochs
	sums      offsetSums
}

func (v View) sequence(s *segment) sequence {
	_, end := v.extent(s)
	return sequence{next: s.base, end: end, epochs: v.epochs}
}

// check takes the batch that r is at.
func (q *sequence) check(r *batchReader) error {
	h := &r.h
	// A base offset that is too high leaves a gap, and overlaps the next batch.
	if h.BaseOffset > q.next {
		if base, ok := r.nextBaseOffset(); ok && base >= q.next && base < h.NextOffset() {
			return fmt.Errorf("%w: batch at offset %d before one at offset %d", errDamaged, h.BaseOffset, base)
		}
	}
	if h.BaseOffset < q.next || h.NextOffset() > q.end {
		return fmt.Errorf("%w: batch at offsets %d..%d where %d..%d are left", errDamaged, h.BaseOffset, h.LastOffset(), q.next, q.end-1)
	}
	if want := q.epochs.at(h.LastOffset()); want >= 0 && want != h.LeaderEpoch {
		return fmt.Errorf("%w: batch at offset %d has leader epoch %d instead of %d", errDamaged, h.BaseOffset, h.LeaderEpoch, want)
	}
	q.next = h.NextOffset()
	q.sums.add(h)
	return nil
}

// nextVerified moves r to the next batch and checks all of it.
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

// mayEndEarly reports whether a segment's last batch may end before the next segment begins.
// Kafka's compaction leaves such segments.
func (v View) mayEndEarly(s *segment) bool {
	_, end := v.extent(s)
	return (v.compact || v.Cleaned() > 0) && !v.emptied(s) || end < math.MaxInt64 && farBehind(s.base, end)
}

// checkEnd is called after the last batch of a segment.
func (v View) checkEnd(s *segment, q *sequence) error {
	if q.next < q.end && !v.mayEndEarly(s) {
		return fmt.Errorf("%w: the segment ends at offset %d instead of %d", errDamaged, q.next, q.end)
	}
	return nil
}

// Reader says whom a read is for, and so what is verified before the bytes are handed out. Recent
// appends (see Recent) are never verified: they are served from the page cache.
type Reader uint8

const (
	// Consumer reads verify older data once between two calls of Log.Retention.
	Consumer Reader = iota
	// Replica reads verify older data every time. A follower or a coordinator that has found a bad
	// checksum asks again, and the log then finds the damage itself.
	Replica
)

// ReadVerified is Read of batches whose checksums, offsets and leader epochs were verified. Damage
// is ErrCorrupt, and is reported to DirConfig.OnCorrupt.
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

// verifyRead verifies a span, and the batches that the look-up has passed over on its way there: a
// damaged header could have hidden the batch that was asked for. A span that reaches damage is cut
// before it.
func (v View) verifyRead(reader Reader, offset int64, span *Span) (*segment, error) {
	s := v.segs[max(segmentFor(v.segs, offset), 0)].latest()
	end := span.Position + int64(span.Length)
	if s != span.segment {
		if _, err := v.verifyRange(s, offset, 0); err != nil || span.Length == 0 {
			return s, err
		}
		s = span.segment
	}
	if reader == Consumer && s.files.verified.covers(span.Position, end) {
		return s, nil
	}
	verified, err := v.verifyRange(s, offset, end)
	if errors.Is(err, ErrCorrupt) && verified > span.Position {
		span.Length, err = int(min(verified, end)-span.Position), nil
	}
	return s, err
}

// verifyRange verifies a segment from the index entry before offset until it has passed both the
// batch that holds offset and position end. It returns the position after the last good batch.
func (v View) verifyRange(s *segment, offset, end int64) (verified int64, err error) {
	h, err := s.files.open(suffixLog)
	if err != nil {
		return 0, v.readError(s, 0, err)
	}
	defer h.Release()
	buf := scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(buf)
	from, err := v.checkedFloor(s, h.File(), offset, *buf)
	if err != nil {
		return 0, v.readError(s, 0, err)
	}
	size, _ := v.extent(s)
	readAhead := min(max(end-from+batch.HeaderSize, chunkSize), scanSize)
	r, q := newBatchReader(h.File(), from, size, (*buf)[:readAhead]), v.sequence(s)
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
	s.files.verified.add(from, verified)
	return verified, nil
}

// checkedFloor is the position of a batch before the one that holds offset, if the index knows one
// and is right about it, and otherwise 0. The batch before is needed to check the offset of the
// next.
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

// Recent is the part of a log that was appended a moment ago.
type Recent struct {
	from atomic.Int64 // offset at which it begins
	next int64        // the log's end at the last call of Age
}

// From is the offset of the first recent record. Any goroutine.
func (r *Recent) From() int64 { return r.from.Load() }

// RecentFrom is Recent.From of the view's log, now.
func (v View) RecentFrom() int64 { return v.log.Recent.From() }

// Age is called by the log's owner with its end offset, at intervals, until From has reached it.
// Records from before the previous call no longer count as recent.
func (r *Recent) Age(end int64) {
	r.from.Store(r.next)
	r.next = end
}

// Verified reports whether a consumer's read skips verification at a position of the segment that
// holds offset, because an earlier read has verified it.
func (v View) Verified(offset, position int64) bool {
	return v.segs[max(segmentFor(v.segs, offset), 0)].latest().files.verified.covers(position, position+1)
}

// forgetVerified makes consumers' reads verify older data again. The page cache may have dropped it
// by now, and what the device returns instead was never checked.
func (v View) forgetVerified() {
	for _, s := range v.segs {
		s.files.verified.clear()
	}
}

// rangesMax is how many separate verified ranges a segment remembers: one for each consumer that
// reads it at another place.
const rangesMax = 8

// ranges is a set of byte ranges. Its methods may be called from any goroutine.
type ranges struct {
	mu   sync.Mutex // protects list; nothing is called while it is held
	list [][2]int64 // disjoint, the most recently extended last
}

func (r *ranges) covers(from, to int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.list, func(x [2]int64) bool { return x[0] <= from && to <= x[1] })
}

func (r *ranges) add(from, to int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	merged := [2]int64{from, to}
	r.list = slices.DeleteFunc(r.list, func(x [2]int64) bool {
		touches := x[0] <= to && from <= x[1]
		if touches {
			merged = [2]int64{min(merged[0], x[0]), max(merged[1], x[1])}
		}
		return touches
	})
	if len(r.list) == rangesMax {
		r.list = slices.Delete(r.list, 0, 1)
	}
	r.list = append(r.list, merged)
}

func (r *ranges) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = nil
}

// corrupt reports damage in a file of the log to the directory's owner, and returns it.
func (v View) corrupt(file string, position int64, cause error) error {
	err := &CorruptionError{file, position, cause}
	if report := v.log.dir.cfg.OnCorrupt; report != nil && !v.log.isDeleted() {
		report(v.log.tp, err)
	}
	return err
}

// misled notes an offset index that did not lead to its batch. The read goes on without the index.
func (v View) misled(s *segment) {
	v.log.dir.misleading.Inc()
	if !s.files.gone.Load() && s.files.cut.Load() == math.MaxInt64 {
		_ = v.corrupt(s.files.name(suffixIndex), 0, errors.New("the index is missing, or an entry does not lead to its batch"))
	}
}

// checkActiveTime checks the entry from which Open took the active segment's greatest timestamp.
func (v View) checkActiveTime() error {
	if err := v.checkTime(v.segs[len(v.segs)-1], v.tail.lastTime); !errors.Is(err, ErrOutOfRange) {
		return err
	}
	return nil // the segment was replaced since; its successor has an index of its own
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
	defer v.log.dir.giveBack(buf)
	_, found, err := v.locate(s, h.File(), e.offset, *buf)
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
