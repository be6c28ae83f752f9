package quantity

import (
	"testing"
	"time"
)

func TestDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{"7d": 168 * time.Hour, "1w1d2h": 194 * time.Hour, "1.5d": 36 * time.Hour, "-1d": -24 * time.Hour, "5ms": 5e6, "0": 0} {
		if got, err := Duration(text); err != nil || got != want {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "7", "d", "1,5d", "1..d", "7days", "9999999w"} {
		if got, err := Duration(text); err == nil {
			t.Errorf("%q: %v", text, got)
		}
	}
}

func TestBytes(t *testing.T) {
	for text, want := range map[string]int64{"100KB": 100_000, "100 kb": 100_000, "1.5GiB": 3 << 29, "4.35MB": 4_350_000, "010": 10, "9223372036854775807": 1<<63 - 1} {
		if got, err := Bytes(text); err != nil || got != want {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "-1", "1.5", "1,5MB", "5M", "KB", "9223372036854775808", "99999999TiB"} {
		if got, err := Bytes(text); err == nil {
			t.Errorf("%q: %v", text, got)
		}
	}
}

func TestTime(t *testing.T) {
	now := time.Date(2026, 3, 14, 11, 0, 0, 0, time.FixedZone("", 3600))
	want := time.Date(2026, 3, 14, 8, 0, 0, 0, time.UTC)
	for _, text := range []string{
		"2026-03-14T08:00:00Z", "2026-03-14T08:00:00.000Z", "2026-03-14 13:30+05:30", "2026-03-14T09:00:00+0100", "2026-03-14 09:00",
		"2h", "-2h", "120m ago", "@1773475200", "@1773475200000",
	} {
		if got, err := Time(text, now); err != nil || !got.Equal(want) {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
	if got, err := Time("2026-03-14", now); err != nil || !got.Equal(now.Add(-11*time.Hour)) {
		t.Errorf("a date: %v, %v", got, err)
	}
	for _, text := range []string{"", "-", "-0", "-5", "+2h", "--2h", "03/04/2026", "2026-02-30", "@", "@-1", "@1773475200000000"} {
		if got, err := Time(text, now); err == nil {
			t.Errorf("%q: %v", text, got)
		}
	}
}
