package settings

import (
	"math"
	"strconv"
	"strings"
	"testing"
	"time"
)

var quantities = []Setting{{Name: "age", Kind: Duration}, {Name: "linger.ms", Kind: Duration}, {Name: "size", Kind: Bytes}}

// releasedNumber parses a duration or a size as 4e93a59a does.
func releasedNumber(s Setting, value string) (_ int64, ok bool) {
	value = strings.TrimSpace(value)
	if s.Kind == Duration {
		digits, unit := value, time.Millisecond
		days, isDays := strings.CutSuffix(value, "d")
		if isDays {
			digits, unit = days, 24*time.Hour
		}
		n, err := strconv.ParseInt(digits, 10, 64)
		if limit := int64(math.MaxInt64 / unit); err == nil && (isDays || strings.HasSuffix(s.Name, ".ms")) && -limit <= n && n <= limit {
			return n * int64(unit), true
		}
		d, err := time.ParseDuration(value)
		return int64(d), err == nil
	}
	if n, err := strconv.ParseInt(value, 10, 64); err == nil {
		return n, true
	}
	units := map[string]float64{"b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12, "kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40}
	suffix := strings.TrimLeft(value, "0123456789.")
	n, err := strconv.ParseFloat(strings.TrimSuffix(value, suffix), 64)
	unit := units[strings.ToLower(strings.TrimSpace(suffix))]
	return int64(math.Round(n * unit)), err == nil && unit != 0 && n*unit < math.MaxInt64
}

// A released spelling keeps its meaning, because stored settings have it.
func FuzzQuantitiesAcrossReleases(f *testing.F) {
	for _, seed := range []string{"2w", "0.01w", "1d12h", "+7d", "0", "250", "1 m", "1.5µs", "0.7KiB", "1.5B", "5.\tmb", "+1MB", "1kb/s", "3.", "-1"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, typed string) {
		for _, s := range quantities {
			got, err := s.number(strings.TrimSpace(typed))
			if s.Kind == Bytes && (len(typed) > 12 || got > 1<<40) {
				continue // the release computes sizes in floating point
			}
			if want, ok := releasedNumber(s, typed); ok && (err != nil || got != want) {
				t.Fatalf("%s=%q was %d, and is %d (%v)", s.Name, typed, want, got, err)
			}
		}
	})
}
