package seglog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"cairn/engine/kafka/batch"
)

const (
	// timesRecordBytesMax is the size of the largest record that is loaded to read its timestamp.
	timesRecordBytesMax = 64 << 10
	// timesBatchBytesMax limits the time spent on one compressed batch. A batch that expands to more
	// counts as having any timestamp.
	timesBatchBytesMax = 256 << 20
)

// errSearchExpired ends a PeriodSearch early.
var errSearchExpired = errors.New("the search has used its time")

// PeriodSearch finds the offsets that can hold records with certain timestamps, in one or more logs. It
// uses the period index (see block), and extends it by reading the batches that the index lacks. It is
// not safe for concurrent use.
type PeriodSearch struct {
	Times batch.TimeSpan
	// Semaphore is a semaphore, which the search holds while it reads batches.
	Semaphore chan struct{}
	// Expired reports whether the search should stop. The search ignores it until it has examined some
	// offsets, so that repeated searches reach the end.
	Expired func() bool

	advanced bool
	streamer batch.Streamer
	buf      []byte
	large    []byte // for a batch that exceeds buf
}

// Run examines a log's offsets from start up to next, which is end unless the search has expired or ctx
// has ended. It calls found with ascending ranges, and the other examined offsets have no record with
// the wanted timestamps. Offsets that cannot be examined count as found: those that are deleted,
// corrupt or beyond the log's end. A fetch then reports the cause.
func (q *PeriodSearch) Run(ctx context.Context, v View, start, end int64, found func(start, end int64)) (next int64) {
	c := segmentSearch{q: q, v: v, next: start, found: found}
	c.pass(min(max(v.start, v.FirstOffset()), end), true)
	for i := max(segmentFor(v.segs, c.next), 0); i < len(v.segs) && c.next < end; i++ {
		c.s, c.sealed, c.end = v.segs[i], i < len(v.segs)-1, min(v.end, end)
		if c.sealed {
			c.end = min(v.segs[i+1].base, end)
		}
		if err := c.run(ctx); errors.Is(err, errSearchExpired) {
			return c.next
		}
		c.pass(c.end, true) // nothing, unless there was an error
	}
	c.pass(end, true)
	return end
}

func (q *PeriodSearch) expired() bool { return q.advanced && q.Expired() }

// timesOf verifies the reader's current batch, and returns its timestamps. The records of a batch that
// cannot be decoded here may have any.
func (q *PeriodSearch) timesOf(r *batchReader, bytesMax int) (times batch.Times, err error) {
	times, proven := batch.HeaderTimes(&r.h)
	if proven {
		return times, r.verify()
	}
	var whole []byte
	switch {
	case r.size > int64(bytesMax):
		times.Add(batch.AnyTime)
		return times, r.verify()
	case r.size <= int64(len(r.buf)):
		whole, err = r.bytes(int(r.size))
	default:
		whole, err = r.whole(q.large)
		q.large = whole
	}
	if err != nil {
		return times, err
	}
	if err := batch.VerifyCRC(whole); err != nil {
		return times, fmt.Errorf("%w: %w", errDamaged, err)
	}
	left := int64(timesBatchBytesMax)
	undecodable := q.streamer.Walk(&r.h, whole, timesRecordBytesMax, func(record *batch.Record, omitted int) error {
		at := record.Timestamp(&r.h)
		times.Add(batch.TimeSpan{First: at, Last: at})
		if left -= int64(len(record.Key)+len(record.Value)+16*record.HeaderCount()+32) + int64(omitted); left < 0 {
			return batch.ErrTooLarge
		}
		return nil
	}) != nil
	if undecodable {
		times.Add(batch.AnyTime)
	}
	return times, nil
}

// segmentSearch is the part of a PeriodSearch that examines one segment, from next up to end.
type segmentSearch struct {
	q         *PeriodSearch
	v         View
	s         *segment
	sealed    bool
	next, end int64
	found     func(start, end int64)
	seen      batch.Times // of the segment's blocks
}

// stretch is one or more adjoining blocks, of which all or none can hold the period.
type stretch struct {
	start, end int64
	match      bool
	stored     bool // the first block is in the file
}

// pass moves past the offsets below end.
func (c *segmentSearch) pass(end int64, match bool) {
	if end <= c.next {
		return
	}
	if match {
		c.found(c.next, end)
	}
	c.next, c.q.advanced = end, true
}

func (c *segmentSearch) run(ctx context.Context) error {
	files := c.s.files
	if whole := files.blocks.whole.Load(); c.next >= c.end || (whole != nil && !whole.Overlaps(c.q.Times)) {
		c.pass(c.end, false)
		return nil
	}
	if c.q.expired() {
		return errSearchExpired
	}
	size, segmentEnd := c.v.extent(c.s)
	entire := c.sealed && c.next <= max(c.s.base, c.v.start) && c.end >= segmentEnd
	c.seen = batch.Times{}
	if c.sealed {
		defer files.storeBlocks(c.v.log.id, size) // no append will
	}
	for _, known := range c.stretches(size) {
		if err := c.fill(ctx, min(known.start, c.end), known.stored && known.start <= c.end); err != nil {
			return err
		}
		c.pass(min(known.end, c.end), known.match)
	}
	if err := c.fill(ctx, c.end, c.sealed && c.end >= segmentEnd); err != nil {
		return err
	}
	if entire {
		files.blocks.whole.Store(new(c.seen))
	}
	return nil
}

// stretches returns what the index knows about the segment, ordered by start offset.
func (c *segmentSearch) stretches(size int64) (list []stretch) {
	add := func(b *block, stored bool) {
		// A block in memory is about this very file, even if it is newer than the view.
		if stored && (b.end > c.v.end || c.v.epochs.at(b.end-1) != b.epoch) {
			return
		}
		c.seen.Merge(&b.times)
		next := stretch{b.start, b.end, b.times.Overlaps(c.q.Times), stored}
		if n := len(list); n > 0 && list[n-1].end == next.start && list[n-1].match == next.match {
			list[n-1].end = next.end
		} else {
			list = append(list, next)
		}
	}
	recent := c.s.files.blocks.list() // first, because blocks move from memory to the file
	if size >= blockBytesMin {
		c.s.files.readBlocks(c.v.log.id, func(b *block) { add(b, true) })
	}
	for i := range recent {
		add(&recent[i], false)
	}
	slices.SortFunc(list, func(a, b stretch) int { return cmp.Compare(a.start, b.start) })
	return list
}

// fill reads the batches up to an offset, and adds their blocks to the index. It adds the last, short
// one only if final is true, because a later search can otherwise make it longer.
func (c *segmentSearch) fill(ctx context.Context, end int64, final bool) error {
	if end <= c.next {
		return nil
	}
	select {
	case c.q.Semaphore <- struct{}{}:
		defer func() { <-c.q.Semaphore }()
	case <-ctx.Done():
		return errSearchExpired
	}
	h, err := c.s.files.open(suffixLog)
	if err != nil {
		return c.v.readError(c.s, 0, err)
	}
	defer h.Release()
	if c.q.buf == nil {
		c.q.buf = make([]byte, blockBytesMin)
	}
	position, err := c.v.checkedFloor(c.s, h.File(), c.next, c.q.buf)
	if err != nil {
		return c.v.readError(c.s, 0, err)
	}
	size, _ := c.v.extent(c.s)
	r := newBatchReader(h.File(), position, size, c.q.buf)
	if err = c.index(&r, end, final); err == nil || errors.Is(err, errSearchExpired) {
		return err
	}
	return c.v.readError(c.s, r.pos, err)
}

// index is the part of fill that reads the batches.
func (c *segmentSearch) index(r *batchReader, end int64, final bool) error {
	sequence, b := c.v.sequence(c.s), block{start: c.next, end: c.next}
	for b.end < end {
		ok, err := r.next()
		if ok {
			err = sequence.check(r)
		} else if err == nil {
			err = c.v.checkEnd(c.s, &sequence)
		}
		if err != nil {
			return err
		}
		if !ok || r.h.BaseOffset >= end {
			b.end = end // compaction has left a gap
			break
		}
		if r.h.NextOffset() <= b.end {
			continue // if its header is corrupt, the next batch does not follow it
		}
		times, err := c.q.timesOf(r, c.v.log.dir.cfg.Limits.OpenBatchBytesMax)
		if err != nil {
			return err
		}
		b.start = min(b.start, r.h.BaseOffset)
		b.extend(&r.h, &times)
		if b.complete(r.pos) {
			c.finish(b, end, true)
			b = block{start: b.end, end: b.end}
			if b.end < end && c.q.expired() {
				return errSearchExpired
			}
		}
	}
	if b.end > b.start {
		c.finish(b, end, final)
	}
	return nil
}

// finish moves past a block that was just read, but not beyond end.
func (c *segmentSearch) finish(b block, end int64, keep bool) {
	c.seen.Merge(&b.times)
	c.pass(min(b.end, end), b.times.Overlaps(c.q.Times))
	if keep {
		size, _ := c.v.extent(c.s)
		b.epoch = c.v.epochs.at(b.end - 1)
		c.s.files.addBlock(c.v.log.id, b, size)
	}
}
