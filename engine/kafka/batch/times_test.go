package batch

import (
	"math"
	"testing"

	"pgregory.net/rapid"
)

func TestTimesContainEveryAddedTimestamp(t *testing.T) {
	timestamp := rapid.OneOf(rapid.Int64(), rapid.Int64Range(-1, 20*timeSlack), rapid.SampledFrom([]int64{math.MinInt64, math.MaxInt64}))
	rapid.Check(t, func(t *rapid.T) {
		var times Times
		var added []int64
		for range rapid.IntRange(1, 30).Draw(t, "spans") {
			a := timestamp.Draw(t, "a")
			b := rapid.OneOf(rapid.Just(a), rapid.Just(a), timestamp).Draw(t, "b")
			times.Add(TimeSpan{min(a, b), max(a, b)})
			added = append(added, a, b, min(max(a/2+b/2, min(a, b)), max(a, b)))
		}
		for _, at := range added {
			if !times.Overlaps(TimeSpan{at, at}) {
				t.Fatalf("%v lacks %d", times.Spans(), at)
			}
		}
		for i, s := range times.Spans()[1:] {
			if s.First <= times.Spans()[i].Last {
				t.Fatalf("the spans overlap: %v", times.Spans())
			}
		}
	})
}

func TestTimesKeepDistantClocksApart(t *testing.T) {
	const now, day = 1_700_000_000_000, 24 * 3600_000
	var times Times
	for i := range int64(1000) {
		for _, at := range []int64{now + 100_000*i, now - 20*day + 100_000*i, NoTimestamp, now + 3000*day} {
			times.Add(TimeSpan{at, at})
		}
	}
	for _, between := range []TimeSpan{{0, now - 21*day}, {now - 18*day, now - 1}, {now + 2*day, now + 2999*day}, {1, 0}} {
		if times.Overlaps(between) {
			t.Errorf("%v overlaps %v", times.Spans(), between)
		}
	}
}
