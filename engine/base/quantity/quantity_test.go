package quantity

import (
	"strconv"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"7d": 168 * time.Hour, "1w1d2h": 194 * time.Hour, "1.5d": 36 * time.Hour, "-1d": -24 * time.Hour, "5ms": 5e6, "0": 0,
		"0.3d": 432 * time.Minute, "+.5w": 84 * time.Hour, "-1d12h": -36 * time.Hour, " 1 h 30 m": 90 * time.Minute, "106751d": 106751 * 24 * time.Hour,
	} {
		if got, err := Duration(text); err != nil || got != want {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "7", "d", "1,5d", "1..d", "7days", "9999999w", "106752d", "15000w15000w", "1h-1d", "1hd", "1D", "1 5m", "1. 5h"} {
		if got, err := Duration(text); err == nil {
			t.Errorf("%q: %v", text, got)
		}
	}
}

func TestBytes(t *testing.T) {
	for text, want := range map[string]int64{
		"100KB": 100_000, "100 kb": 100_000, "1.5GiB": 3 << 29, "4.35MB": 4_350_000, "010": 10, "9223372036854775807": 1<<63 - 1,
		" 512  MiB": 512 << 20, ".5kb": 500, "+5": 5, "2.0": 2, "1MB/s": 1e6, "0.7KiB": 716,
	} {
		if got, err := Bytes(text); err != nil || got != want {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "-1", "1.5", "1,5MB", "5M", "KB", "9223372036854775808", "99999999TiB", "1e3", "1/2KB", "1.2.3KB", ".KB", "1 000"} {
		if got, err := Bytes(text); err == nil {
			t.Errorf("%q: %v", text, got)
		}
	}
}

func TestWithoutUnit(t *testing.T) {
	for _, c := range [][3]string{
		{"retention.ms", "2w", "1209600000"}, {"retention.ms", "-1", "-1"}, {"retention.ms", "-1s", "-1s"}, {"retention.ms", "60000", "60000"},
		{"retention.bytes", "500MB", "500000000"}, {"retention.bytes", "-1", "-1"}, {"retention.bytes", "7d", "7d"},
		{"producer_byte_rate", "1KiB/s", "1024"}, {"client.id", "7d", "7d"},
		{"log.retention.hours", "2w", "336"}, {"log.retention.hours", "90m", "90m"}, {"log.retention.hours", "5", "5"},
		{"offsets.retention.minutes", "7d", "10080"}, {"retention.ms", "500us", "500us"}, {"retention.bytes", "0.4B", "0.4B"},
	} {
		if got := WithoutUnit(c[0], c[1]); got != c[2] {
			t.Errorf("%s=%s: got %s, want %s", c[0], c[1], got, c[2])
		}
	}
}

func TestHint(t *testing.T) {
	for _, c := range [][3]string{
		{"retention.ms", "7D", errLongDuration.Error()}, {"retention.ms", "300000d", ErrTooLarge.Error()}, {"retention.ms", "500us", "want a multiple of 1ms"},
		{"retention.bytes", "5M", errSize.Error()}, {"retention.bytes", "99999999TiB", ErrTooLarge.Error()},
		{"retention.ms", "1s", "the Kafka protocol has no units, so use 1000"},
		{"retention.ms", "abc", ""}, {"retention.ms", "1.5", ""}, {"retention.ms", "", ""}, {"min.insync.replicas", "2x", ""},
	} {
		if got := Hint(c[0], c[1]); got != c[2] {
			t.Errorf("%s=%s: got %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

func FuzzDuration(f *testing.F) {
	for _, seed := range []string{"1w1d2h", "-0.3d", "1.5µs", "1 h", "2562047h47m16.854775807s", "15250.28w", ".d"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d, err := Duration(text)
		if want, goErr := time.ParseDuration(text); goErr == nil && (err != nil || d != want) {
			t.Fatalf("%q is %v (%v), but %v in Go", text, d, err, want)
		}
		if d < 0 && !strings.Contains(text, "-") {
			t.Fatalf("%q overflows to %v", text, d)
		}
		if again, err := Duration(d.String()); err != nil || again != d {
			t.Fatalf("%v is read back as %v (%v)", d, again, err)
		}
		_, _ = Time(text, time.Unix(0, 0)) // must not panic
	})
}

func FuzzBytes(f *testing.F) {
	for _, seed := range []string{"1.5GiB", "0.7 kib", "010", "+5/s", "8388607.999TiB", "1..b"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		n, err := Bytes(text)
		if want, intErr := strconv.ParseUint(text, 10, 63); intErr == nil && len(text) <= numberBytesMax && (err != nil || n != int64(want)) {
			t.Fatalf("%q is %d (%v)", text, n, err)
		}
		if nearest, nearestErr := NearestBytes(text); n < 0 || (nearestErr == nil && (err != nil || nearest < n || nearest-n > 1)) {
			t.Fatalf("%q is %d (%v), and rounded %d", text, n, err, nearest)
		}
	})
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
	for _, text := range []string{"", "-", "-0", "0 ", " +2h", "-5", "+2h", "--2h", "03/04/2026", "2026-02-30", "@", "@-1", "@1773475200000000"} {
		if got, err := Time(text, now); err == nil {
			t.Errorf("%q: %v", text, got)
		}
	}
}

func TestTimeInAClockChange(t *testing.T) {
	for _, c := range []struct{ zone, text, want string }{
		{"America/Santiago", "2026-09-06", "2026-09-06T01:00:00-03:00"},
		{"America/New_York", "2026-11-01 01:30", "2026-11-01T01:30:00-04:00"},
		{"Europe/Vienna", "2026-10-25 02:00", "2026-10-25T02:00:00+02:00"},
		{"Europe/Vienna", "2026-10-25 02:00+01:00", "2026-10-25T02:00:00+01:00"},
		{"Europe/Vienna", "2026-10-25 03:00", "2026-10-25T03:00:00+01:00"},
		{"Europe/Vienna", "2026-03-29 02:30:00.5", "2026-03-29T03:00:00+02:00"},
		{"Pacific/Apia", "2011-12-30 12:00", "2011-12-31T00:00:00+14:00"},
	} {
		zone, _ := time.LoadLocation(c.zone)
		if got, err := Time(c.text, time.Unix(0, 0).In(zone)); err != nil || got.Format(time.RFC3339Nano) != c.want {
			t.Errorf("%+v: %v, %v", c, got, err)
		}
	}
}
