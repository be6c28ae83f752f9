package trend

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

type shape struct {
	at   func(minute float64) float64
	want Verdict
}

// hour returns a sample for every five seconds.
func hour(at func(minute float64) float64) (samples []float64) {
	for i := range 720 {
		samples = append(samples, at(float64(i)/12))
	}
	return samples
}

func TestGauges(t *testing.T) {
	const noise = 4
	for name, s := range map[string]shape{
		"constant":                  {func(float64) float64 { return 0 }, Level},
		"a cache that fills":        {func(m float64) float64 { return 3 * min(m, 20) }, Level},
		"a task that has moved":     {func(m float64) float64 { return 20 * min(math.Floor(m/29), 1) }, Level},
		"falling":                   {func(m float64) float64 { return -m }, Level},
		"one for each backup":       {func(m float64) float64 { return math.Floor(2 * m) }, Grows},
		"one every five minutes":    {func(m float64) float64 { return math.Floor(m / 5) }, Grows},
		"a leak that starts late":   {func(m float64) float64 { return max(m-45, 0) }, Grows},
		"a leak that slows down":    {func(m float64) float64 { return 3 * math.Sqrt(m) }, Grows},
		"a leak after a high start": {func(m float64) float64 { return max(90-10*m, m/4) }, Grows},
	} {
		for seed := range uint64(100) {
			random := rand.New(rand.NewPCG(seed, 0))
			samples := hour(func(m float64) float64 {
				if random.IntN(50) == 0 {
					return 1000 // a burst
				}
				return 100 + s.at(m) + random.Float64()*noise/2
			})
			before := slices.Clone(samples)
			if got := OfGauge(samples, noise); got != s.want || !slices.Equal(samples, before) {
				t.Fatalf("%s, seed %d: got %q, want %q and unchanged samples", name, seed, got, s.want)
			}
		}
	}
}

func TestLogs(t *testing.T) {
	const ceiling = 16
	for name, s := range map[string]shape{
		"idle":                 {func(m float64) float64 { return min(m, 5) }, Level},
		"trimmed":              {func(m float64) float64 { return math.Mod(m, 8) }, Level},
		"in its first segment": {func(m float64) float64 { return m / 10 }, Undecided},
		"trimmed only early":   {func(m float64) float64 { return math.Mod(7+m/10, 8) }, Undecided},
		"never trimmed":        {func(m float64) float64 { return m }, Grows},
		"no longer trimmed":    {func(m float64) float64 { return max(math.Mod(m, 8), m-40) }, Grows},
		"trimmed too little":   {func(m float64) float64 { return math.Mod(m, 8) + m/5 }, Grows},
	} {
		if got := OfLog(hour(s.at), ceiling); got != s.want {
			t.Errorf("%s: got %q, want %q", name, got, s.want)
		}
	}
}

func TestFewSamplesProveNothing(t *testing.T) {
	for count := range samplesMin {
		if samples := make([]float64, count); OfGauge(samples, 1) != Undecided || OfLog(samples, 1) != Undecided {
			t.Errorf("%d samples give a verdict", count)
		}
	}
}
