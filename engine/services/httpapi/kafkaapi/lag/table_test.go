package lag

import (
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cairn/engine/base/limits"
)

// sample records the same lags for all listed groups.
func (t *table) sample(now time.Duration, lags Lags, listed ...Listed) {
	all := map[string]Lags{}
	for _, l := range listed {
		all[l.Name] = lags
	}
	t.record(now, t.rank(listed), all)
}

func TestEachPointIsThePeakSinceThePreviousOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.OneOf(rapid.IntRange(1, 3*recentMax), rapid.SampledFrom([]int{2879, 2880, 2881, 2950})).Draw(t, "samples")
		step := rapid.IntRange(1, 1000).Draw(t, "step")
		var tb table
		values := make([]float64, n)
		for i := range values {
			values[i] = float64(i * step % 1009)
			tb.sample(time.Duration(i), Lags{"t": values[i]}, Listed{Name: "g"})
		}
		h := tb.history("g")
		from := int(h.Times[0]) / samplesPerPeak * samplesPerPeak
		if covered := n - from; covered > peaksMax*samplesPerPeak || covered < min(n, (peaksMax-1)*samplesPerPeak) {
			t.Fatalf("%d of %d samples are covered", covered, n)
		}
		for i, at := range h.Times {
			if want := slices.Max(values[from : at+1]); float64(h.Topics["t"][i]) != want || int(at) > from && n-from <= recentMax {
				t.Fatalf("samples %d to %d of %d: got %v, want %v", from, at, n, h.Topics["t"][i], want)
			}
			from = int(at) + 1
		}
		if from != n {
			t.Fatalf("the history ends at sample %d of %d", from, n)
		}
	})
}

func TestAnElectionLeavesAGapAndADeletedGroupExpires(t *testing.T) {
	var tb table
	g := Listed{"g", true}
	tb.sample(0, Lags{"a": 1, "b": 1}, g)
	tb.sample(1, nil)    // no coordinator lists the group
	tb.sample(2, nil, g) // its offsets cannot be read yet
	tb.sample(3, Lags{"a": math.NaN(), "c": 3}, g)
	tb.sample(4, Lags{"a": 4, "c": 4}, g)
	if got := fmt.Sprint(tb.history("g").Topics); got != "map[a:[1 NaN NaN NaN 4] c:[NaN NaN NaN 3 4]]" {
		t.Fatal(got)
	}
	for range graceSamples + 1 {
		tb.sample(5, nil)
	}
	if tb.groups != nil || tb.times != nil {
		t.Fatalf("a table without groups holds memory: %+v", tb)
	}
}

func manyGroups(prefix string, n int, hasMembers bool) (listed []Listed) {
	for i := range n {
		listed = append(listed, Listed{fmt.Sprint(prefix, i), hasMembers})
	}
	return listed
}

func TestAFullTablePrefersGroupsWithMembersAndIsStable(t *testing.T) {
	var tb table
	tracked := func(listed []Listed, samples int) (n int) {
		for _, l := range listed {
			if v := tb.history(l.Name).Topics["t"]; len(v) >= samples && !slices.ContainsFunc(v[len(v)-samples:], func(v float32) bool { return v != 1 }) {
				n++
			}
		}
		return n
	}
	idle, active, late := manyGroups("idle", 2000, false), manyGroups("active", 1000, true), manyGroups("late", 500, true)
	tb.sample(0, Lags{"t": 1}, idle...)
	tb.sample(1, Lags{"t": 1}, slices.Concat(idle, active)...)
	if a, i := tracked(active, 1), tracked(idle, 2); a != 1000 || i != limits.LagSeriesMax-1000 {
		t.Fatalf("%d active and %d idle groups are tracked", a, i)
	}
	tb.sample(2, Lags{"t": 1}, slices.Concat(late, idle, active)...)
	if a, l := tracked(active, 2), tracked(late, 1); a != 1000 || l != limits.LagSeriesMax-1000 {
		t.Fatalf("%d early and %d late groups are tracked", a, l)
	}

	wide := Lags{}
	for i := range 1000 {
		wide[fmt.Sprint(i)] = 1
	}
	tb = table{}
	tb.sample(0, wide, active[:20]...)
	total := 0
	for _, g := range tb.groups {
		if total += len(g.series); len(g.series) > limits.LagSeriesPerGroupMax {
			t.Fatalf("one group has %d series", len(g.series))
		}
	}
	if total != limits.LagSeriesMax {
		t.Fatalf("%d series", total)
	}
}

// BenchmarkFullTable reports the memory of the largest possible table: a group for each series, and
// the longest names.
func BenchmarkFullTable(b *testing.B) {
	live := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	listed, lags := manyGroups(strings.Repeat("g", 1000), 2*limits.LagSeriesMax, true), Lags{strings.Repeat("t", 249): 1}
	before := live()
	var tb table
	for b.Loop() {
		tb.sample(0, lags, listed...)
	}
	b.ReportMetric(live()-before, "live-bytes")
	runtime.KeepAlive([]any{&tb, listed})
}
