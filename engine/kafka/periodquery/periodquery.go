// Package periodquery is the format of the query "which offsets can hold the timestamps of this
// period?". A ListOffsets request carries it in a tagged field, which Kafka and older releases
// ignore. Clients use kafkaread.Reader.Narrow instead of this package. It is pure.
//
// All numbers are varints, as in encoding/binary. Readers ignore bytes after the last field.
//
//	request                 from | to | for each partition of the request: start | end
//	partition in response   next | count | for each range: start | end
package periodquery

import (
	"encoding/binary"
	"math"
	"slices"
)

// Tag is the tagged field of the request, and of each partition in the response.
const Tag = 10_001

// Period is the timestamps from From up to, but not including, To, in Unix milliseconds.
// math.MinInt64 and math.MaxInt64 are open ends.
type Period struct{ From, To int64 }

// Includes reports whether the period has a timestamp.
func (p Period) Includes(timestamp int64) bool {
	return timestamp >= p.From && (timestamp < p.To || p.To == math.MaxInt64)
}

// Range is the offsets of a partition from Start up to, but not including, End.
type Range struct {
	Partition  int32
	Start, End int64
}

// EncodeQuery returns the request's field. The ranges are in the order of the request's partitions.
func EncodeQuery(p Period, ranges []Range) []byte {
	return appendRanges(binary.AppendVarint(binary.AppendVarint(nil, p.From), p.To), ranges)
}

// ParseQuery decodes the field of a request with the given number of partitions. It does not set the
// ranges' partitions.
func ParseQuery(b []byte, partitions int) (p Period, ranges []Range, ok bool) {
	d := decoder{rest: b}
	p = Period{d.next(), d.next()}
	for i := 0; i < partitions && !d.failed; i++ {
		r := Range{Start: d.next(), End: d.next()}
		ranges, d.failed = append(ranges, r), d.failed || r.Start < 0 || r.End < r.Start
	}
	return p, ranges, !d.failed
}

// EncodeResult returns a partition's field in the response. The leader has examined the offsets below
// next, of which only the given ranges can hold the period.
func EncodeResult(next int64, ranges []Range) []byte {
	return appendRanges(binary.AppendVarint(binary.AppendVarint(nil, next), int64(len(ranges))), ranges)
}

// ParseResult decodes the result for a requested range. The ranges ascend, and lie between that range's
// start and next, which is at most its end.
func ParseResult(b []byte, requested Range) (next int64, ranges []Range, ok bool) {
	d, from := decoder{rest: b}, requested.Start
	next = d.next()
	count := d.next()
	for i := int64(0); i < count && !d.failed; i++ {
		r := Range{requested.Partition, d.next(), d.next()}
		d.failed = d.failed || r.Start < from || r.End <= r.Start
		ranges, from = append(ranges, r), r.End
	}
	return next, ranges, !d.failed && count >= 0 && from <= next && next <= requested.End
}

func appendRanges(b []byte, ranges []Range) []byte {
	for _, r := range ranges {
		b = binary.AppendVarint(binary.AppendVarint(b, r.Start), r.End)
	}
	return b
}

type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) next() int64 {
	v, n := binary.Varint(d.rest)
	if n <= 0 {
		d.failed = true
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

// RangesMax returns how many ranges each partition may have in the result for that many partitions.
func RangesMax(partitions int) int { return min(max(4096/max(partitions, 1), 4), 256) }

// Collector gathers ascending ranges of one partition in bounded memory. Beyond Max ranges, it joins
// those with the smallest gaps between them.
type Collector struct {
	Max    int // at least 1
	ranges []Range
}

// Add adds a range, which may be empty.
func (c *Collector) Add(r Range) {
	switch n := len(c.ranges); {
	case r.Start >= r.End:
	case n > 0 && c.ranges[n-1].End >= r.Start:
		c.ranges[n-1].End = r.End
	default:
		c.ranges = append(c.ranges, r)
	}
	if len(c.ranges) >= 2*c.Max {
		c.reduce()
	}
}

// Ranges returns at most Max ranges that cover all added ones.
func (c *Collector) Ranges() []Range {
	c.reduce()
	return c.ranges
}

func (c *Collector) reduce() {
	excess := len(c.ranges) - c.Max
	if excess <= 0 {
		return
	}
	gaps := make([]int64, len(c.ranges)-1)
	for i := range gaps {
		gaps[i] = c.ranges[i+1].Start - c.ranges[i].End
	}
	sorted := slices.Sorted(slices.Values(gaps))
	widest := sorted[excess-1] // of the gaps that are closed
	ties := excess - slices.Index(sorted, widest)
	kept := c.ranges[:1]
	for i, r := range c.ranges[1:] {
		if gaps[i] == widest {
			ties--
		}
		if gaps[i] < widest || (gaps[i] == widest && ties >= 0) {
			kept[len(kept)-1].End = r.End
		} else {
			kept = append(kept, r)
		}
	}
	c.ranges = kept
}
