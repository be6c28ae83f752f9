package delays

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// device returns the longest delay of a window.
type device func(r *rand.Rand, window int) time.Duration

// flushes takes between one and two flushes, because records may arrive during one.
func flushes(ms int) device {
	return func(r *rand.Rand, _ int) time.Duration { return time.Duration(ms+r.IntN(ms)) * time.Millisecond }
}

// lateIn pauses for eight seconds in the given number of each eight windows.
func lateIn(windows int) device {
	return func(r *rand.Rand, window int) time.Duration {
		if window%8 < windows {
			return 8 * time.Second
		}
		return flushes(100)(r, window)
	}
}

func TestVerdicts(t *testing.T) {
	ssd, card, worn := flushes(2), lateIn(1), flushes(3000)
	for name, c := range map[string]struct {
		devices []device // the first leads
		bytes   int64
		allowed time.Duration
		want    string
	}{
		"a worn card":            {devices: []device{ssd, ssd, worn}, want: "2 false"},
		"beside healthy cards":   {devices: []device{card, worn, card}, want: "1 false"},
		"in the leader":          {devices: []device{worn, ssd, card}, want: "0 false"},
		"under load":             {devices: []device{ssd, ssd, worn}, bytes: 10 << 20, want: "2 false"},
		"mostly late":            {devices: []device{ssd, ssd, lateIn(5)}, want: "2 false"},
		"late half of the time":  {devices: []device{ssd, ssd, lateIn(4)}},
		"a card at full speed":   {devices: []device{ssd, ssd, flushes(1000)}, bytes: 25 << 20},
		"a commit interval":      {devices: []device{ssd, ssd, flushes(600)}, allowed: time.Second},
		"equally slow":           {devices: []device{worn, worn, worn}},
		"equal, near the limit":  {devices: []device{flushes(270), flushes(270), flushes(270)}},
		"the leader and another": {devices: []device{worn, worn, ssd}},
		"all followers":          {devices: []device{ssd, worn, worn}, want: "0 true"},
	} {
		for seed := range uint64(50) {
			j, r, got := History{}, rand.New(rand.NewPCG(seed, 0)), ""
			for window := range 40 {
				delays := map[int32]time.Duration{}
				for broker, d := range c.devices {
					delays[int32(broker)] = d(r, window)
				}
				if v, ok := j.Observe(time.Duration(window)*Window, delays, c.bytes, c.allowed); ok {
					got = fmt.Sprint(v.Broker, v.Trial)
				}
				if early := window < lateMin-1; (early && got != "") || (!early && got != c.want) {
					t.Fatalf("%s, seed %d, window %d: the verdict is %q", name, seed, window, got)
				}
			}
			if _, ok := j.Observe(40*Window, map[int32]time.Duration{0: 1, 1: 1, 2: 1}, 0, 0); ok {
				t.Fatalf("%s: a verdict follows the repair", name)
			}
		}
	}
}
