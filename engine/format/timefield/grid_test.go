package timefield

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

func newTestGrid(t testing.TB, length, zoneName, dayStart string) (Grid, *time.Location) {
	t.Helper()
	l, lengthErr := ParseLength(length)
	zone, zoneErr := LoadZone(zoneName)
	start, startErr := ParseDayStart(dayStart)
	g, err := NewGrid(l, zone, start)
	if lengthErr != nil || zoneErr != nil || startErr != nil || err != nil {
		t.Fatal(lengthErr, zoneErr, startErr, err)
	}
	return g, zone
}

func TestGridFollowsTheClock(t *testing.T) {
	const layout = "2006-01-02 15:04 -0700"
	for _, c := range []struct{ length, zone, dayStart, start, lasts string }{
		{"1d", "Europe/Vienna", "00:00", "2026-03-29 00:00 +0100", "23h"},
		{"24h", "Europe/Vienna", "00:00", "2026-10-25 00:00 +0200", "25h"},
		{"1h", "Europe/Vienna", "00:00", "2026-10-25 02:00 +0200", "1h"},
		{"1h", "Europe/Vienna", "00:00", "2026-10-25 02:00 +0100", "1h"},
		{"15m", "Europe/Vienna", "00:00", "2026-10-25 02:45 +0200", "15m"},
		{"2h", "Europe/Vienna", "00:00", "2026-10-25 02:00 +0200", "3h"},
		{"8h", "Europe/Vienna", "06:00", "2026-03-28 22:00 +0100", "7h"},
		{"8h", "Europe/Vienna", "06:00", "2026-10-24 22:00 +0200", "9h"},
		{"8h", "Europe/Vienna", "02:30", "2026-03-29 03:00 +0200", "7h30m"}, // a skipped start
		{"8h", "Europe/Vienna", "02:30", "2026-10-25 02:30 +0200", "9h"},    // a repeated start
		{"1d", "Europe/Vienna", "00:00", "2040-12-31 00:00 +0100", "24h"},
		{"1w", "Europe/Vienna", "06:00", "2026-03-23 06:00 +0100", "167h"},
		{"1mo", "Europe/Vienna", "06:00", "2026-10-01 06:00 +0200", "745h"},
		{"3mo", "UTC", "00:00", "1969-10-01 00:00 +0000", "2208h"},
		{"1y", "-05:00", "00:00", "2028-01-01 00:00 -0500", "8784h"},
		{"7m", "UTC", "00:00", "1969-12-31 23:53 +0000", "7m"},
		{"5h", "+01:00", "00:00", "1970-01-02 01:00 +0100", "5h"},
		{"1h", "Asia/Kathmandu", "00:00", "2026-06-01 10:00 +0545", "1h"},
		{"1h", "Pacific/Chatham", "00:00", "2026-09-27 03:45 +1345", "15m"},
		{"1h", "Australia/Lord_Howe", "00:00", "2026-04-05 01:00 +1100", "90m"},
		{"1h", "Australia/Lord_Howe", "00:00", "2026-10-04 02:30 +1100", "30m"},
		{"1d", "America/Sao_Paulo", "00:00", "2017-10-15 01:00 -0200", "23h"}, // no midnight
		{"1d", "America/Havana", "00:00", "2023-11-05 00:00 -0400", "25h"},    // two midnights
		{"1d", "Pacific/Apia", "00:00", "2011-12-29 00:00 -1000", "24h"},      // then the 31st
		{"1d", "Pacific/Apia", "00:00", "2011-12-31 00:00 +1400", "24h"},
		{"1d", "America/New_York", "00:00", "1968-10-27 00:00 -0400", "25h"},
	} {
		g, _ := newTestGrid(t, c.length, c.zone, c.dayStart)
		start, _ := time.Parse(layout, c.start)
		lasts, _ := time.ParseDuration(c.lasts)
		want := Interval{start.UnixMilli(), start.Add(lasts).UnixMilli()}
		for _, at := range []int64{want.Start, (want.Start + want.End) / 2, want.End - 1} {
			if got := g.At(at); got != want {
				t.Errorf("%v: At(%d) = %v, want %v", c, at, got, want)
			}
		}
	}
}

// The intervals around real clock changes tile time, and start when the clock says so.
func TestGridTilesTime(t *testing.T) {
	zones := []string{"Europe/Vienna", "Europe/Dublin", "America/St_Johns", "America/Havana", "America/Santiago", "America/Juneau",
		"Australia/Lord_Howe", "Pacific/Chatham", "Pacific/Apia", "Pacific/Kwajalein", "Antarctica/Troll", "Africa/Casablanca",
		"Africa/Monrovia", "Asia/Kathmandu", "Asia/Gaza", "+05:30", "UTC"}
	lengths := []string{"1ms", "7m", "15m", "30m", "45m", "1h", "90m", "2h", "5h", "8h", "1d", "36h", "1w", "1mo", "1y"}
	random := rand.New(rand.NewPCG(1, 2))
	for range 1500 {
		length, name := lengths[random.IntN(len(lengths))], zones[random.IntN(len(zones))]
		dayStart := time.Unix(random.Int64N(2)*random.Int64N(96)*900, 0).UTC().Format("15:04")
		g, zone := newTestGrid(t, length, name, dayStart)
		around := time.Date(1860+random.IntN(190), 1, 1, 0, 0, 0, 0, zone).AddDate(0, 0, random.IntN(365))
		if _, next := around.ZoneBounds(); !next.IsZero() {
			around = next
		}
		wall := func(millis int64) int64 {
			_, offset := time.UnixMilli(millis).In(zone).Zone()
			return millis + int64(offset)*1000
		}
		i := g.At(around.UnixMilli() + random.Int64N(3)*changeReachSeconds*1000 - changeReachSeconds*1000)
		for range 4 {
			i = g.At(i.Start - 1)
		}
		for range 8 {
			next := g.At(i.End)
			tiles := i.Start < i.End && next.Start == i.End && g.At(i.End-1) == i && g.At(i.Start+random.Int64N(i.End-i.Start)) == i
			start := g.onWall(wall(i.Start)).Start
			if onClock := start == wall(i.Start) || wall(i.Start-1) < start; !tiles || !onClock {
				t.Fatalf("%s in %s from %s, around %v: %v is followed by %v", length, name, dayStart, around, i, next)
			}
			i = next
		}
	}
}

func TestGridContainsExtremeTimes(t *testing.T) {
	for _, length := range []string{"1ms", "1d", "100y"} {
		g, _ := newTestGrid(t, length, "Europe/Vienna", "06:00")
		for _, at := range []int64{math.MinInt64, -farMillis, -1, MillisEnd, farMillis, math.MaxInt64 - 1} {
			if i := g.At(at); !i.Contains(at) {
				t.Errorf("%s: At(%d) = %v", length, at, i)
			}
		}
	}
}

func TestLengthsAndStartsOfDays(t *testing.T) {
	for text, want := range map[string]string{" 1h 30m": "90m", "24h": "1d", "1w": "7d", "0.5s": "500ms", "1 mo": "1mo", "2y": "24mo"} {
		if l, err := ParseLength(text); err != nil || l.String() != want {
			t.Errorf("ParseLength(%q) = %v, %v; want %s", text, l, err, want)
		}
	}
	for _, text := range []string{"", "5", "0s", "-1h", "1us", "1M", "0mo", "-1mo", "1.5mo", "101y", "99999999y", "1day", "40000d"} {
		if l, err := ParseLength(text); err == nil {
			t.Errorf("ParseLength(%q) = %v", text, l)
		}
	}
	if start, err := ParseDayStart("6:30"); err != nil || start != 390*time.Minute {
		t.Errorf("ParseDayStart(6:30) = %v, %v", start, err)
	}
	for _, text := range []string{"", "6", "24:00", "06:60", "6am", "-01:00", "06:00:00.5"} {
		if start, err := ParseDayStart(text); err == nil {
			t.Errorf("ParseDayStart(%q) = %v", text, start)
		}
	}
	if _, err := NewGrid(Length{}, nil, 0); err == nil {
		t.Error("NewGrid accepts an empty length")
	}
}

func BenchmarkGridAt(b *testing.B) {
	g, _ := newTestGrid(b, "1h", "Europe/Vienna", "00:00")
	for i := int64(0); b.Loop(); i++ {
		g.At(1_800_000_000_000 + i%1_000_000*31_000)
	}
}
