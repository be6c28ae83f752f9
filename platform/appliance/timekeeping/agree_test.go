package timekeeping

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestAgree(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name      string
		responses []Sample
		best      string // "": no agreement
		wrong     []string
	}{
		{"nobody answers", nil, "", nil},
		{"one server decides alone", []Sample{{"a", time.Hour, ms}}, "a", nil},
		{"two that disagree decide nothing", []Sample{{"a", 0, ms}, {"b", time.Hour, ms}}, "", nil},
		{"the more exact one of two", []Sample{{"a", 0, 50 * ms}, {"b", 20 * ms, 20 * ms}}, "b", nil},
		{"one of three is wrong", []Sample{{"a", time.Hour, ms}, {"b", 5 * ms, 30 * ms}, {"c", 2 * ms, 40 * ms}}, "b", []string{"a"}},
		{"a wrong one that claims to be exact", []Sample{{"a", 0, 30 * ms}, {"b", 1000 * ms, 0}, {"c", 0, 20 * ms}}, "c", []string{"b"}},
		{"half are not enough", []Sample{{"a", 0, ms}, {"b", 0, ms}, {"c", time.Hour, ms}, {"d", time.Hour, ms}}, "", nil},
		{"jitter below the least error", []Sample{{"a", 0, 0}, {"b", 15 * ms, 0}}, "a", nil},
	} {
		best, wrong, ok := Agree(c.responses)
		if best.Server != c.best || ok != (c.best != "") || !slices.Equal(wrong, c.wrong) {
			t.Errorf("%s: %v %v %v, want %q without %v", c.name, best, wrong, ok, c.best, c.wrong)
		}
	}
}

// Where more than half of the servers are right, no others lead the clock astray.
func TestMostServersDecide(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		duration := func(name string, low, high time.Duration) time.Duration {
			return time.Duration(rapid.Int64Range(int64(low), int64(high)).Draw(t, name))
		}
		truth := duration("truth", -time.Hour, time.Hour)
		liars := rapid.IntRange(0, 4).Draw(t, "liars")
		var responses []Sample
		largest := errorMin
		for i := range liars + 1 + rapid.IntRange(0, 3).Draw(t, "more") {
			e := duration("error", 0, time.Second)
			largest = max(largest, e)
			responses = append(responses, Sample{fmt.Sprint("right", i), truth + duration("off", -e, e), e})
		}
		for i := range liars {
			responses = append(responses, Sample{fmt.Sprint("liar", i), duration("lie", -2*time.Hour, 2*time.Hour), duration("claim", 0, 10*time.Second)})
		}
		responses = rapid.Permutation(responses).Draw(t, "order")
		best, _, ok := Agree(responses)
		if off := (best.Offset - truth).Abs(); !ok || off > 3*largest {
			t.Fatalf("%v of %v: off by %v, and the right ones by %v at most", best, responses, off, largest)
		}
	})
}
