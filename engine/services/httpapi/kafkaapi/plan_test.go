package kafkaapi

import (
	"math"
	"math/big"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/route"
)

func TestShiftStaysWithinThePartition(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		start := rapid.Int64Min(0).Draw(t, "start")
		end, committed, shift := rapid.Int64Range(start, math.MaxInt64).Draw(t, "end"), rapid.Int64Min(0).Draw(t, "committed"), rapid.Int64().Draw(t, "shift")
		want := end
		if sum := new(big.Int).Add(big.NewInt(committed), big.NewInt(shift)); sum.IsInt64() {
			want = min(max(sum.Int64(), start), end)
		}
		reset := OffsetReset{To: "shift", Shift: new(route.Int64(shift))}
		if got, _ := reset.target(records.Range{Start: start, End: end}, &committed); got != want {
			t.Fatalf("got %d, want %d", got, want)
		}
	})
}

func TestParseTime(t *testing.T) {
	const noon = 1769860800000
	for text, want := range map[string]int64{
		"1769860800000": noon, "2026-01-31T12:00:00Z": noon, "2026-01-31 12:00:00.25Z": noon + 250, "2026-01-31T13:00:00+01:00": noon,
		"2026-01-31T13:00:00 01:00": noon, "-1m30s": noon - 90_000, "90s": noon - 90_000, "1900-01-01T00:00:00Z": 0, "0": 0, "-1w": noon - 7*86_400_000, "-0.5d": noon - 43_200_000,
	} {
		if got, err := parseTime("t", text, time.UnixMilli(noon)); err != nil || *got != want {
			t.Errorf("%q is %d (%v), want %d", text, valueOf(got), err, want)
		}
	}
	for _, text := range []string{"-1", "+15m", "2026-01-31", "2026-01-31T12:00:00", "yesterday"} {
		if _, err := parseTime("t", text, time.Now()); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
