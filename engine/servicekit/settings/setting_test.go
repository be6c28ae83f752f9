package settings

import (
	"math"
	"strconv"
	"strings"
	"testing"
	"time"
)

var quantities = []Setting{{Name: "age", Kind: Duration}, {Name: "linger.ms", Kind: Duration}, {Name: "size", Kind: Bytes}, {Name: "text"}}

func TestOnlyNewSpellingsAreRewritten(t *testing.T) {
	for _, c := range [][3]string{
		{"age", "2w", "336h0m0s"}, {"age", "0.5d", "12h0m0s"}, {"linger.ms", "1 s", "1s"}, {"size", "1MB/s", "1000000"}, {"size", "2.0", "2"},
		{"age", " 7d", " 7d"}, {"age", "90m", "90m"}, {"linger.ms", "250", "250"}, {"size", "1.5 GiB", "1.5 GiB"},
		{"age", "-2w", "-2w"}, {"age", "250", "250"}, {"age", "", ""}, {"text", "2w", "2w"}, {"unknown", "2w", "2w"},
	} {
		typed := map[string]string{c[0]: c[1]}
		if got := Portable(quantities, typed)[c[0]]; got != c[2] || typed[c[0]] != c[1] {
			t.Errorf("%s=%q is stored as %q, want %q; the argument is now %q", c[0], c[1], got, c[2], typed)
		}
	}
}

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

// A released spelling keeps its meaning, and the release reads whatever is stored.
func FuzzQuantitiesAcrossReleases(f *testing.F) {
	for _, seed := range []string{"2w", "0.01w", "1d12h", "+7d", "0", "250", "1 m", "1.5µs", "0.7KiB", "1.5B", "5.\tmb", "+1MB", "1kb/s", "3.", "-1"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, typed string) {
		for _, s := range quantities[:3] {
			got, err := s.number(strings.TrimSpace(typed))
			if s.Kind == Bytes && (len(typed) > 12 || got > 1<<40) {
				continue // the release computes sizes in floating point
			}
			if want, ok := releasedNumber(s, typed); ok && (err != nil || got != want) {
				t.Fatalf("%s=%q was %d, and is %d (%v)", s.Name, typed, want, got, err)
			}
			stored := Portable(quantities, map[string]string{s.Name: typed})[s.Name]
			if read, ok := releasedNumber(s, stored); err == nil && got >= 0 && (!ok || read != got) {
				t.Fatalf("%s=%q is %d, but the release reads %q as %d (%v)", s.Name, typed, got, stored, read, ok)
			}
		}
	})
}
