package kafkaapi

import (
	"strings"
	"testing"
	"time"

	"cairn/engine/format/timefield"
)

func TestLocalTimesOfASummary(t *testing.T) {
	for _, c := range []struct{ zone, text, want string }{
		{"Europe/Vienna", "2026-12-22", "2026-12-21T23:00:00Z"},
		{"Europe/Vienna", "2026-07-01 06:00", "2026-07-01T04:00:00Z"},
		{"Europe/Vienna", "2026-07-01T06:00Z", "2026-07-01T06:00:00Z"},
		{"Europe/Vienna", "2026-03-29 02:30", "2026-03-29T01:00:00Z"}, // skipped
		{"Europe/Vienna", "2026-10-25 02:30", "2026-10-25T00:30:00Z"}, // repeated
		{"Europe/London", "2026-10-25 01:30", "2026-10-25T00:30:00Z"},
		{"America/Santiago", "2025-09-07", "2025-09-07T04:00:00Z"}, // the day has no midnight
		{"Europe/Vienna", "2h ago", "2026-12-31T10:00:00Z"},
		{"Europe/Vienna", "@1800000000", "2027-01-15T08:00:00Z"},
	} {
		zone, err := timefield.LoadZone(c.zone)
		if err != nil {
			t.Fatal(err)
		}
		millis, err := parseBound("from_time", c.text, time.Date(2026, 12, 31, 12, 0, 0, 0, time.UTC).In(zone))
		if got := time.UnixMilli(valueOf(millis)).UTC().Format(time.RFC3339); err != nil || got != c.want {
			t.Errorf("%s in %s is %s (%v), want %s", c.text, c.zone, got, err, c.want)
		}
	}
}

func TestInvalidSummaryParameters(t *testing.T) {
	for want, p := range map[string]SummaryParameters{
		"field is":           {Fields: []string{".temp"}},
		"by is":              {By: []string{"header:"}},
		"every":              {Every: "hour"},
		"day_start needs":    {DayStart: "06:00"},
		"time_zone":          {TimeZone: "Vienna/Europe"},
		"time_format needs":  {TimeFormat: "ms"},
		"from_time is":       {FromTime: "22.12.2026"},
		"decimal needs":      {Decimal: "comma"},
		`to_time is "2026-1`: {FromTime: "2026-12-22", ToTime: "2026-12-22"},
	} {
		if _, err := p.query("json", time.Now()); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("the error is %v, want %s", err, want)
		}
	}
}
