package steps

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"cairn/engine/format/timefield"
)

const bounds = `type = "jq"; output = "text"; expr = '"\(.start) \(.end) \(.count)"'`

func TestWindowsFollowAZone(t *testing.T) {
	const vienna = `; time_zone = "Europe/Vienna"`
	for _, c := range []struct {
		settings, from string
		hours          int64
		want           []string
	}{
		{`size = "1d"` + vienna, "2026-10-24T22:00:00Z", 26, []string{
			"2026-10-25T00:00:00+02:00 2026-10-26T00:00:00+01:00 25", "2026-10-26T00:00:00+01:00 2026-10-27T00:00:00+01:00 1"}},
		{`size = "1h"` + vienna, "2026-10-25T00:00:00Z", 2, []string{
			"2026-10-25T02:00:00+02:00 2026-10-25T02:00:00+01:00 1", "2026-10-25T02:00:00+01:00 2026-10-25T03:00:00+01:00 1"}},
		{`size = "8h"; day_start = "06:00"; time = "t"; time_unit = "s"` + vienna, "2026-03-28T21:00:00Z", 7, []string{"2026-03-28T22:00:00+01:00 2026-03-29T06:00:00+02:00 7"}},
		{`size = "1mo"`, "2026-02-01T00:00:00Z", 28 * 24, []string{"2026-02-01T00:00:00Z 2026-03-01T00:00:00Z 672"}},
		{`size = "1w"; day_start = "00:00"`, "2026-03-14T00:00:00Z", 1, []string{"2026-03-09T00:00:00Z 2026-03-16T00:00:00Z 1"}},
		{`size = "1d"` + vienna, "1970-01-01T00:00:00Z", 23, []string{"1970-01-01T00:00:00+01:00 1970-01-02T00:00:00+01:00 23"}},
		{`size = "1d"; time_zone = "Africa/Monrovia"`, "1970-06-01T12:00:00Z", 1, []string{"1970-06-01T00:44:30Z 1970-06-02T00:44:30Z 1"}},
		{`size = "1d"; time = "t"; time_unit = "s"` + vienna, "2026-10-24T22:00:00Z", 25, []string{"2026-10-25T00:00:00+02:00 2026-10-26T00:00:00+01:00 25"}},
		{`size = "7d"`, "2026-03-14T00:00:00Z", 1, []string{"2026-03-12T00:00:00Z 2026-03-19T00:00:00Z 1"}},
	} {
		from, _ := time.Parse(time.RFC3339, c.from)
		p := start(t, file(`type = "window"; `+c.settings, bounds), Env{})
		var got []string
		for _, second := range steady(from.Unix(), hour, int(c.hours)) {
			got = append(got, process(p, record("k", 1000*second, fmt.Sprintf(`{"t":%d}`, second)))...)
		}
		expect(t, append(got, show(p.Flush(t.Context()))...), c.want...)
	}
}

// Across a clock change and a restart, each interval of the grid is written once, with all its records.
func TestAlignedWindowsEqualTheGrid(t *testing.T) {
	for seed := range seeds() / 2 {
		random := rand.New(rand.NewPCG(seed, 0))
		name := []string{"Europe/Vienna", "Australia/Lord_Howe", "Pacific/Chatham", "America/Havana"}[random.IntN(4)]
		size, pace, dayStart := pick(random, 900, 2700, hour, 2*hour, 8*hour, 24*hour), pick(random, 60, 600, hour), time.Duration(pick(random, 0, 150, 360))*time.Minute
		zone, _ := timefield.LoadZone(name)
		_, change := time.Date(2026, time.Month(pick(random, 1, 7)), 1, 0, 0, 0, 0, zone).ZoneBounds()
		grid, _ := timefield.NewGrid(timefield.LengthOf(time.Duration(size)*time.Second), zone, dayStart)
		times, want := steady(pick(random, change.Unix()-random.Int64N(100*pace), change.Unix()-50*pace, 0), pace, 100), map[int64]int64{}
		for _, second := range times {
			want[grid.At(1000*second).Start/1000]++
		}
		text := file(fmt.Sprintf(`type = "window"; size = "%ds"; grace = "%ds"; time_zone = %q; day_start = %q`,
			size, pick(random, 0, size/2), name, time.Time{}.Add(dayStart).Format("15:04")), brief)
		var y tally
		before, after, restart := start(t, text, Env{}), start(t, text, Env{}), random.IntN(len(times))
		y.add(before.Process(t.Context(), at("k", times[:restart]...)))
		for _, e := range before.Changes() {
			if err := after.Restore(e.Key, e.Value); err != nil {
				t.Fatal(err)
			}
		}
		y.add(after.Process(t.Context(), at("k", times[restart:]...)))
		y.add(after.Flush(t.Context()))
		if !maps.Equal(y.windows, want) || len(y.starts) != len(want) || y.Harm != (Harm{}) {
			t.Fatalf("seed %d:\n%sgot %+v, want %v", seed, text, y, want)
		}
	}
}

func TestALongDayIsNotIdle(t *testing.T) {
	c := parseWindow(newSettings(map[string]any{"size": "1d", "time_zone": "Europe/Vienna"}), options{})
	if c.idle <= 25*hourMillis {
		t.Errorf("windows close after %d ms", c.idle)
	}
}

func TestStoredWindowsWithATimeStayInUTC(t *testing.T) {
	c := parseWindow(newSettings(map[string]any{"size": "1d", "time": "t", "time_zone": "+01:00"}), options{formerDefaults: true})
	expect(t, []string{c.layout(), c.formatBound(c.window(0).End)}, `window 86400000 [] "" ".t" auto "" "+01:00"`, "1970-01-02T00:00:00Z")
}

func TestAlignmentSettings(t *testing.T) {
	const released = `type = "window"; size = "1d"; time = "t"; time_zone = "Asia/Kolkata"`
	earlier, _ := ParseFormer(file(released))
	for settings, want := range map[string]string{
		`; day_start = "00:00"`: "", `; day_start = "6"`: `day_start "6" is not a time of day`, `; day_start = 06:00:00`: "must be a string in quotes",
	} {
		d, err := Parse(file(released + settings))
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) || (err == nil && (d.KeepsStateOf(earlier) || d.IgnoredZones(0) != nil)) {
			t.Errorf("%s: %v", settings, err)
		}
	}
	for size, warnings := range map[string]int{"1d": 1, "1h": 1, "15m": 0} {
		if d, _ := Parse(file(strings.Replace(released, "1d", size, 1))); len(d.IgnoredZones(1000*morning)) != warnings {
			t.Errorf("%s: %q", size, d.IgnoredZones(1000*morning))
		}
	}
	if got := describe(file(`type = "window"; size = "2y"`)); !strings.Contains(got, "at most 12mo") {
		t.Error(got)
	}
}
