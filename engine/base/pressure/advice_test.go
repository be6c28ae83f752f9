package pressure

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// card returns a device of the given size under a load of 170-byte batches. The batches and the
// commits are per second, and other is the bytes per day that have another cause.
func card(gigabytes, batches, commits, other float64) Flash {
	const seconds = 86400
	l := Load{Records: batches * 170 * seconds, Commits: commits * seconds}
	if commits > 0 {
		l.Entries, l.JournalBytes = batches*seconds, l.Records
		l.JournalWritten = max(l.Commits*blockBytes, l.Records+l.Entries*entryHeaderBytes+l.Commits*blockBytes/2)
	}
	l.Written = l.Records + l.JournalWritten + other
	return Flash{Name: "mmcblk0", Kind: "SD card", Load: l, Left: time.Duration(gigabytes * 1e9 * rewritesMax / l.Written * float64(day))}
}

func TestAdvice(t *testing.T) {
	for name, x := range map[string]struct {
		flash    Flash
		interval time.Duration
		want     []string // empty for no advice
	}{
		"the first day":     {Flash{Load: card(32, 50, 50, 0).Load}, 0, nil},
		"an unknown load":   {Flash{Left: year}, 0, nil},
		"a large card":      {card(128, 50, 50, 0), 0, nil},
		"a recent interval": {card(32, 50, 50, 0), 500 * time.Millisecond, nil},
		"lone records": {card(32, 50, 50, 0), 0, []string{
			"mmcblk0 (SD card) will wear out in about 2.9 years at the current 18.4 GB a day", "interval.ms=50 to make it last about 6.7 years", "up to 50 ms longer",
		}},
		"a small card":            {card(8, 50, 50, 0), 0, []string{"in about 260 days", "interval.ms=200 "}},
		"too short an interval":   {card(8, 50, 20, 0), 50 * time.Millisecond, []string{"interval.ms=200 "}},
		"five years out of reach": {card(4, 100, 100, 0), 0, []string{"interval.ms=500 ", "To reach five years, also compress"}},
		"full commits":            {card(32, 5000, 40, 0), 0, []string{"would not help: compress"}},
		"large appends":           {card(32, 5000, 0, 0), 0, []string{"would not help: compress"}},
		"the longest interval":    {card(2, 100, 1, 0), time.Second, []string{"would not help: compress"}},
		"other programs":          {card(32, 1, 1, 40e9), 0, []string{"only 0.0 GB a day", "other programs"}},
	} {
		got := x.flash.Advice(x.interval)
		if len(x.want) == 0 && got != "" {
			t.Errorf("%s: got %q, want no advice", name, got)
		}
		for _, want := range x.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: %q does not contain %q", name, got, want)
			}
		}
	}
}

// A longer interval never costs more, never saves the records themselves, and is suggested only if
// it extends the life.
func TestIntervalModel(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 1))
	for range 2000 {
		batches := 1 + rng.Float64()*rng.Float64()*3000
		f := card(2+rng.Float64()*62, batches, min(batches, 300)*rng.Float64(), rng.Float64()*5e9)
		before := f.Load.Written
		for _, interval := range commitIntervals {
			after := f.Load.withInterval(interval)
			if after > before || after < 2*f.Load.JournalBytes {
				t.Fatalf("%+v: %v bytes with %v, and %v with a shorter interval", f, after, interval, before)
			}
			before = after
		}
		if s := f.suggestInterval(0); f.Left < lifeWanted && s > 0 && f.lifeWith(s) <= f.Left {
			t.Fatalf("%+v: %v does not help", f, s)
		}
	}
}
