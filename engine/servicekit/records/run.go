package records

import (
	"context"
	"slices"
	"time"

	"cairn/engine/base/limits"
)

// share is a budget, or one partition's part of it.
type share struct {
	rd       *Reader
	bytesEnd int64
	deadline time.Time // zero for none
}

func (s share) spent() bool {
	return s.rd.bytes >= s.bytesEnd || (!s.deadline.IsZero() && !time.Now().Before(s.deadline))
}

// part returns one of n equal parts of what is left.
func (s share) part(n int) share {
	if s.deadline.IsZero() {
		return s
	}
	now := time.Now()
	return share{s.rd, s.rd.bytes + (s.bytesEnd-s.rd.bytes)/int64(n), now.Add(s.deadline.Sub(now) / time.Duration(n))}
}

// run is a sequence of matching records of one partition.
type run struct {
	records []Record
	bytes   int
	// The run is full at either limit.
	recordsMax, bytesMax int
	// reached is the timestamp at which the read has ended, whether that record matches or not.
	reached int64
}

func (r *run) add(rec Record) {
	r.records = append(r.records, rec)
	r.bytes += rec.memory()
}

func (r *run) full() bool { return len(r.records) >= r.recordsMax || r.bytes >= r.bytesMax }

// take adds the first matching records of one partition's ranges to an empty run, in the query's
// order, and shortens the ranges by what it has read. It reads at least one offset.
func (rd *Reader) take(ctx context.Context, ranges []Range, q *Query, s share, found *run) error {
	for i := range ranges {
		r, take := &ranges[i], rd.takeOldest
		if q.Newest {
			r, take = &ranges[len(ranges)-1-i], rd.takeNewest
		}
		if err := take(ctx, r, q, s, found); err != nil || !r.empty() || found.full() || s.spent() {
			return err
		}
	}
	return nil
}

// takeOldest adds the first matching records of a range to a run, and advances the range's start.
func (rd *Reader) takeOldest(ctx context.Context, r *Range, q *Query, s share, found *run) error {
	var checked int64 // rd.bytes when the share was last checked
	err := rd.scanMatching(ctx, r, &q.Filter, func(rec *Record, match bool) error {
		if match {
			found.add(rec.clone(q.BytesMax))
		}
		found.reached = rec.Timestamp
		if found.full() {
			return errStop
		}
		if checked == 0 {
			checked = rd.bytes
		} else if rd.bytes-checked >= fetchBytesMin {
			if checked = rd.bytes; s.spent() {
				return errStop
			}
		}
		return nil
	})
	if err == errStop {
		return nil
	}
	return err
}

// windowBytes is the size at which takeNewest stops widening its window.
const windowBytes = 4 << 20

// takeNewest adds the last matching records of a range to a run, newest first, and moves the range's
// end back. A log can only be read forward, so it scans windows of offsets, starting at the end. A
// window that turns out far too large, because its records are large or many of them match, is
// abandoned for a smaller one.
func (rd *Reader) takeNewest(ctx context.Context, r *Range, q *Query, s share, found *run) error {
	for width := int64(min(found.recordsMax, found.bytesMax/recordOverhead+1)); !r.empty(); {
		start := max(r.Start, r.End-width)
		window, before := Range{r.Partition, start, r.End}, rd.bytes
		last, dropped, first := run{bytes: found.bytes, reached: found.reached}, 0, true
		err := rd.scanMatching(ctx, &window, &q.Filter, func(rec *Record, match bool) error {
			if first {
				last.reached, first = rec.Timestamp, false
			}
			if match {
				last.add(rec.clone(q.BytesMax))
			}
			// Drop the oldest match while the newer ones fill the run without it.
			for len(last.records) > 1 && (len(found.records)+len(last.records) > found.recordsMax || last.bytes-last.records[0].memory() >= found.bytesMax) {
				dropped += last.records[0].memory()
				start, last.bytes = last.records[0].Offset+1, last.bytes-last.records[0].memory()
				last.records[0], last.records = Record{}, last.records[1:]
			}
			if (rd.bytes-before > 4*windowBytes || dropped > limits.RecordPageBytes/2) && !window.empty() {
				return errStop
			}
			return nil
		})
		if err == errStop {
			if width = min(width/8, window.End-window.Start); dropped > 0 {
				width = min(width, int64(len(last.records)))
			}
			width = max(width, 1)
			continue
		}
		if err != nil {
			return err
		}
		slices.Reverse(last.records)
		found.records, found.bytes, r.End = append(found.records, last.records...), last.bytes, start
		found.reached = last.reached
		if found.full() || rd.bytes-before >= fetchBytesMin && s.spent() {
			break
		}
		if rd.bytes-before < windowBytes {
			width = min(4*width, r.End-r.Start)
		}
	}
	return nil
}
