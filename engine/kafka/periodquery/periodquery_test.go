package periodquery

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestCollectorCoversItsRangesWithinItsLimit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := Collector{Max: rapid.IntRange(1, 6).Draw(t, "max")}
		var added []Range
		var end int64
		for range rapid.IntRange(0, 40).Draw(t, "ranges") {
			start := end + rapid.Int64Range(1, 4).Draw(t, "gap")
			end = start + rapid.Int64Range(1, 3).Draw(t, "length")
			added = append(added, Range{7, start, end})
			c.Add(Range{7, start, end})
		}
		got := c.Ranges()
		if len(got) != min(len(added), c.Max) || (len(added) <= c.Max && !slices.Equal(got, added)) {
			t.Fatalf("got %v for %v", got, added)
		}
		for _, a := range added {
			if !slices.ContainsFunc(got, func(r Range) bool { return r.Start <= a.Start && a.End <= r.End }) {
				t.Fatalf("%v lacks %v", got, a)
			}
		}
		if next, parsed, ok := ParseResult(EncodeResult(end, got), Range{7, 0, end}); !ok || next != end || !slices.Equal(parsed, got) {
			t.Fatalf("%v became %v up to %d", got, parsed, next)
		}
	})
}

func TestCollectorKeepsTheWidestGap(t *testing.T) {
	c := Collector{Max: 2}
	for _, start := range []int64{0, 3, 6, 1000, 1003, 1006, 1009} {
		c.Add(Range{0, start, start + 1})
	}
	if got, want := c.Ranges(), []Range{{0, 0, 7}, {0, 1000, 1010}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(EncodeQuery(Period{math.MinInt64, 5}, []Range{{0, 1, 2}, {0, 0, 9}}))
	f.Add(EncodeResult(50, []Range{{0, 10, 20}, {0, 30, 50}}))
	f.Add(EncodeResult(40, []Range{{0, 30, 50}, {0, 10, 20}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, ranges, ok := ParseQuery(b, 2); ok && (len(ranges) != 2 || ranges[1].Start < 0 || ranges[1].End < ranges[1].Start) {
			t.Fatalf("the query has the ranges %v", ranges)
		}
		next, ranges, ok := ParseResult(b, Range{0, 10, 100})
		offsets := []int64{10}
		for _, r := range ranges {
			offsets = append(offsets, r.Start, r.End)
		}
		if ok && !slices.IsSorted(append(offsets, next, 100)) {
			t.Fatalf("the result has the ranges %v up to %d", ranges, next)
		}
	})
}
