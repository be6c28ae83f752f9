package seglog

import (
	"errors"
	"fmt"
	"math"
	"time"

	"cairn/engine/kafka/batch"
)

// TimestampDoubt is how much newer the records in a compressed batch may be than the max timestamp
// that the producer put in the batch header. With cairn.validate.compressed=false, which was the
// default until release 6, the leader does not detect so small an error: it decompresses a batch only
// if the header's timestamp is more than TimestampDoubt in the past.
const TimestampDoubt = 10 * time.Second

// TimestampOffset is a record's timestamp (ms since 1970), offset and leader epoch.
type TimestampOffset struct {
	Timestamp, Offset int64
	LeaderEpoch       int32
}

// newestOf returns the highest timestamp of a segment, and the last offset of the batch that has
// it. For a sealed segment that is the last entry of the time index, which is read once and cached.
func (v View) newestOf(s *segment) (timeEntry, error) {
	if s == v.segs[len(v.segs)-1] {
		return v.tail.newest, nil
	}
	s = s.latest()
	e, err := v.newestOnDisk(s)
	for s.moved(err) {
		s = s.latest()
		e, err = v.newestOnDisk(s)
	}
	return e, err
}

func (v View) newestOnDisk(s *segment) (timeEntry, error) {
	if known := s.newest.Load(); known != nil {
		return *known, nil
	}
	e := timeEntry{batch.NoTimestamp, s.base}
	h, err := s.files.open(suffixTime)
	if isGone(err) && !s.files.gone.Load() {
		return e, nil
	}
	if err != nil {
		return e, err
	}
	defer h.Release()
	n, err := entries(h.File(), timeEntrySize)
	if err == nil && n > 0 {
		e, err = readTimeEntry(h.File(), s.base, n-1)
	}
	if err == nil {
		err = v.checkTime(s, e)
	}
	if err != nil {
		return e, err
	}
	s.newest.Store(&e)
	return e, nil
}

// OffsetForTimestamp finds the first record between the log start offset and limit whose timestamp
// is at least ts (LogSegment.findOffsetByTimestamp).
//
// Compressed batches are decompressed up to a size limit. If that fails, the result is the batch's
// first offset and max timestamp. A batch whose header timestamp is slightly below ts is searched
// too; see TimestampDoubt.
func (v View) OffsetForTimestamp(ts, limit int64) (TimestampOffset, bool, error) {
	limit = min(limit, v.end)
	if err := v.checkActiveTime(); err != nil {
		return TimestampOffset{}, false, fmt.Errorf("look up timestamp %d in %v: %w", ts, v.log.tp, err)
	}
	for _, s := range v.segs {
		if s.base >= limit {
			break
		}
		newest, err := v.newestOf(s)
		if err != nil {
			return TimestampOffset{}, false, fmt.Errorf("look up timestamp %d in %v: %w", ts, v.log.tp, v.readError(s, 0, err))
		}
		if newest.timestamp < ts-TimestampDoubt.Milliseconds() {
			continue
		}
		s = s.latest()
		found, ok, err := v.timestampIn(s, ts, limit)
		for s.moved(err) {
			s = s.latest()
			found, ok, err = v.timestampIn(s, ts, limit)
		}
		if err != nil || ok {
			if err != nil {
				err = fmt.Errorf("look up timestamp %d in %v: %w", ts, v.log.tp, err)
			}
			return found, ok, err
		}
	}
	return TimestampOffset{}, false, nil
}

// timestampIn searches one segment. It begins TimestampDoubt early, but skips what segmentFiles.timed
// has, so only the first lookup decompresses the batches of that time.
func (v View) timestampIn(s *segment, ts, limit int64) (TimestampOffset, bool, error) {
	from, err := v.timeFloor(s, ts-TimestampDoubt.Milliseconds())
	if err != nil {
		return TimestampOffset{}, false, v.readError(s, 0, err)
	}
	search := timeSearch{ts: ts, limit: limit, next: max(from, v.start)}
	if search.floor, err = v.timeFloor(s, ts); err != nil {
		return TimestampOffset{}, false, v.readError(s, 0, err)
	}
	for err == nil && !search.ended {
		err = v.continueSearch(s, &search)
	}
	return search.result, search.found && search.result.Offset < limit, err
}

// timeSearch is a search of one segment for the first record at or after ts.
type timeSearch struct {
	ts, limit int64
	// floor is the offset before which all headers have lower timestamps, and next the one to read next.
	floor, next  int64
	result       TimestampOffset
	found, ended bool
}

// continueSearch reads batches until the search has ended, or can skip ahead.
func (v View) continueSearch(s *segment, search *timeSearch) error {
	search.ended = true
	h, err := s.files.open(suffixLog)
	if err != nil {
		return v.readError(s, 0, err)
	}
	defer h.Release()
	buf := scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(buf)
	position, first, err := v.locate(s, h.Mapped(), search.next, (*buf)[:chunkSize])
	if err != nil || first == nil {
		return err
	}
	size, _ := v.extent(s)
	r, q := newBatchReader(h.Mapped(), position, size, *buf), v.sequence(s)
	for previous := int64(-1); ; previous = r.h.NextOffset() {
		ok, err := q.nextVerified(&r)
		if err != nil {
			return v.readError(s, r.pos, err)
		}
		if !ok || r.h.BaseOffset >= search.limit {
			return nil
		}
		if previous < 0 {
			previous = r.h.BaseOffset
		}
		timed, ok := s.files.timed.containing(r.h.BaseOffset)
		if ok && r.h.MaxTimestamp < search.ts && timed.to >= r.h.NextOffset() {
			if next := min(timed.to, search.floor); next > r.h.NextOffset() {
				search.next, search.ended = next, false
				return nil
			}
			continue
		}
		if err := v.searchBatch(s, &r, search, previous); err != nil || search.found {
			return err
		}
	}
}

// searchBatch searches the reader's current batch. If its header is right, it adds the offsets from
// the given one to the batch's end to segmentFiles.timed.
func (v View) searchBatch(s *segment, r *batchReader, search *timeSearch, from int64) error {
	understated := false
	if r.h.MaxTimestamp >= search.ts || r.h.Attributes.Codec() != batch.None { // the leader has checked the others
		found, ok, err := v.recordAt(s, r, func(at, offset int64) bool {
			understated = understated || at > r.h.MaxTimestamp
			return at >= search.ts && offset >= v.start
		})
		if err != nil || (ok && found.Timestamp >= search.ts) {
			search.result, search.found = found, ok
			return err
		}
	}
	if !understated {
		s.files.timed.add(interval{from: from, to: r.h.NextOffset()})
	}
	return nil
}

// timeFloor returns the offset from which to search a segment for timestamp ts. Every batch that
// ends before that offset has only lower timestamps.
func (v View) timeFloor(s *segment, ts int64) (int64, error) {
	onDisk := int64(-1)
	if s == v.segs[len(v.segs)-1] {
		for i := len(v.tail.times) - 1; i >= 0; i-- {
			if v.tail.times[i].timestamp < ts {
				return v.tail.times[i].offset, nil
			}
		}
		onDisk = v.tail.timesOnDisk
	}
	h, err := s.files.open(suffixTime)
	if isGone(err) && !s.files.gone.Load() {
		return s.base, nil
	}
	if err != nil {
		return 0, err
	}
	defer h.Release()
	if onDisk < 0 {
		if onDisk, err = entries(h.File(), timeEntrySize); err != nil {
			return 0, err
		}
	}
	e, _, ok, err := floorTime(h.Mapped(), onDisk, s.base, func(e timeEntry) bool { return e.timestamp >= ts })
	if isShort(err) || err == nil && (!ok || e.offset < s.base) {
		return s.base, nil
	}
	if err == nil {
		err = v.checkTime(s, e)
	}
	return e.offset, err
}

// recordAt finds the first record in the reader's current batch for which match is true. It
// decompresses the batch only up to that record. If that fails, the batch matches as a whole.
func (v View) recordAt(s *segment, r *batchReader, match func(timestamp, offset int64) bool) (TimestampOffset, bool, error) {
	h := &r.h
	whole := TimestampOffset{h.MaxTimestamp, h.BaseOffset, h.LeaderEpoch}
	if h.Count == 0 {
		return whole, false, nil
	}
	bytesMax := v.log.dir.cfg.Limits.OpenBatchBytesMax
	if h.Attributes.LogAppendTime() && h.BaseOffset >= v.start || r.size > int64(bytesMax) {
		return whole, true, nil
	}
	d := recordDecoders.Get().(*recordDecoder)
	defer recordDecoders.Put(d)
	b, err := r.whole(d.batch)
	if err != nil {
		return whole, false, v.readError(s, r.pos, err)
	}
	d.batch = b
	var out TimestampOffset
	found := false
	err = d.walk(h, b, bytesMax, func(rec *batch.Record) error {
		if at, offset := rec.Timestamp(h), h.BaseOffset+int64(rec.OffsetDelta); match(at, offset) {
			out, found = TimestampOffset{at, offset, h.LeaderEpoch}, true
			return errFound
		}
		return nil
	})
	if err != nil && err != errFound {
		return whole, true, nil //nolint:nilerr // fall back to the batch header if the records cannot be decoded
	}
	return out, found, nil
}

// errFound stops the walk over a batch once the wanted record is found.
var errFound = errors.New("found")

// MaxTimestamp finds the first record below limit with the greatest timestamp (KIP-734).
func (v View) MaxTimestamp(limit int64) (TimestampOffset, bool, error) {
	limit = min(limit, v.end)
	if err := v.checkActiveTime(); err != nil {
		return TimestampOffset{}, false, fmt.Errorf("find the max timestamp of %v: %w", v.log.tp, err)
	}
	var best timeEntry
	var in *segment
	for _, s := range v.segs {
		if s.base >= limit {
			break
		}
		at := s.latest()
		newest, err := v.newestWithin(at, limit)
		for at.moved(err) {
			at = at.latest()
			newest, err = v.newestWithin(at, limit)
		}
		if err != nil {
			return TimestampOffset{}, false, fmt.Errorf("find the max timestamp of %v: %w", v.log.tp, err)
		}
		if newest.timestamp > batch.NoTimestamp && newest.offset >= v.start && (in == nil || newest.timestamp > best.timestamp) {
			best, in = newest, s
		}
	}
	if in == nil {
		return TimestampOffset{}, false, nil
	}
	in = in.latest()
	found, ok, err := v.maxIn(in, best)
	for in.moved(err) {
		in = in.latest()
		found, ok, err = v.maxIn(in, best)
	}
	if err != nil {
		err = fmt.Errorf("find the max timestamp of %v: %w", v.log.tp, err)
	}
	return found, ok, err
}

func (v View) maxIn(s *segment, best timeEntry) (TimestampOffset, bool, error) {
	h, err := s.files.open(suffixLog)
	if err != nil {
		return TimestampOffset{}, false, v.readError(s, 0, err)
	}
	defer h.Release()
	buf := make([]byte, chunkSize)
	position, first, err := v.locate(s, h.File(), best.offset, buf)
	if err != nil || first == nil {
		return TimestampOffset{}, false, err
	}
	size, _ := v.extent(s)
	r, q := newBatchReader(h.File(), position, size, buf), v.sequence(s)
	if ok, err := q.nextVerified(&r); err != nil || !ok {
		return TimestampOffset{}, false, v.readError(s, position, err)
	}
	greatest := int64(math.MinInt64) // the header's max timestamp may be slightly too low
	found, ok, err := v.recordAt(s, &r, func(at, offset int64) bool {
		if offset >= v.start {
			greatest = max(greatest, at)
		}
		return false
	})
	if err != nil || ok {
		return found, ok, err
	}
	return v.recordAt(s, &r, func(at, offset int64) bool { return at >= greatest && offset >= v.start })
}

// newestWithin returns the highest timestamp among a segment's batches that end below the limit
// offset, and the last offset of that batch.
func (v View) newestWithin(s *segment, limit int64) (timeEntry, error) {
	size, end := v.extent(s)
	if limit >= end {
		e, err := v.newestOf(s)
		if err != nil {
			err = v.readError(s, 0, err)
		}
		return e, err
	}
	best := timeEntry{batch.NoTimestamp, s.base}
	h, err := s.files.open(suffixLog)
	if err != nil {
		return best, v.readError(s, 0, err)
	}
	defer h.Release()
	r := newBatchReader(h.File(), 0, size, make([]byte, scanSize))
	for {
		ok, err := r.next()
		if err != nil {
			return best, v.readError(s, r.pos, err)
		}
		if !ok || r.h.LastOffset() >= limit {
			return best, nil
		}
		if r.h.MaxTimestamp > best.timestamp {
			best = timeEntry{r.h.MaxTimestamp, r.h.LastOffset()}
		}
	}
}
