package timefield

import (
	"strings"
	"testing"
	"time"
)

func TestRowReadsTheTimesOfASchema(t *testing.T) {
	const vienna, asItIs = "Europe/Vienna", "as it is"
	millis, micros := Target{Instant, time.Millisecond}, Target{Instant, time.Microsecond}
	local, date, clock := Target{LocalTime, time.Millisecond}, Target{Date, 24 * time.Hour}, Target{TimeOfDay, time.Millisecond}
	for _, c := range []struct {
		format, zone string
		stamps       int // the number of fields that give the timestamp, including this one
		text         string
		target       Target
		want         string // a part of the error after "!"
	}{
		{"s", "", 1, "1773482400", millis, "2026-03-14T10:00:00Z"},
		{"s", "", 1, "5", millis, "1970-01-01T00:00:05Z"},
		{"", "", 1, "1773482400123456789", micros, "2026-03-14T10:00:00.123456789Z"},
		{"", "", 1, "2026-03-14 10:00:00.0001", micros, "2026-03-14T10:00:00.0001Z"},
		{"", "", 1, "2026-03-14 10:00:00.0000000001", micros, "!below a nanosecond"},
		{"excel", vienna, 1, "46095", date, "2026-03-14T00:00:00Z"},
		{"excel", vienna, 1, "46095.5", millis, "2026-03-14T11:00:00Z"},
		{"excel", vienna, 1, "46095.5", date, "!the time of day 12:00:00"},
		{"s", vienna, 1, "1773482400", local, "2026-03-14T11:00:00Z"},
		{"", "", 1, "2026-03-14T10:00:00+05:00", local, "2026-03-14T10:00:00Z"},
		{"", vienna, 1, "2026-10-25 02:30:00.0005 CET", micros, "2026-10-25T01:30:00.0005Z"},
		{"", "", 1, "2026-03-14 10:00", clock, "!has a date"},
		{"%d.%m.%y %H.%M", vienna, 2, "14.03.26 10.30", date, "2026-03-14T00:00:00Z"},
		{"%d.%m.%y %H.%M", vienna, 2, "14.03.26 10.30", clock, "1970-01-01T10:30:00Z"},

		{"s", "", 0, "1773482400", millis, "2026-03-14T10:00:00Z"},
		{"s", "", 0, "-1.5", millis, "1969-12-31T23:59:58.5Z"},
		{"s", "", 0, "1773482400000", millis, asItIs},
		{"us", "", 0, "1773482400000", millis, asItIs},
		{"s", "", 0, "20526", date, asItIs},
		{"s", "", 0, "1773482400000", Target{Kind: Instant}, "!years 1 to 9999"},
		{"excel", "", 0, "20526", date, "1956-03-12T00:00:00Z"},
		{"excel", "", 0, "1773482400000", millis, asItIs},
		{"excel", "", 0, "0.4375", clock, "1970-01-01T10:30:00Z"},
		{"", "", 0, "1773482400", millis, "2026-03-14T10:00:00Z"},
		{"", "", 0, "253402300799000", millis, asItIs},
		{"", "", 0, "50000000000", millis, asItIs},
		{"", "", 0, "0", millis, asItIs},
		{"", vienna, 0, "1773482400000", local, asItIs},
		{"", "", 0, "19600314", date, "1960-03-14T00:00:00Z"},
		{"", "", 0, "36000000", clock, asItIs},
		{"s", vienna, 0, "3600", clock, "1970-01-01T01:00:00Z"},
		{"s", "", 0, "0.25", clock, "1970-01-01T00:00:00.25Z"},
		{"s", "", 0, "36000000", clock, asItIs},
		{"", "", 0, "24:00", clock, "!before 24:00"},
		{"%m.%d.%Y", "", 0, "9999-12-31T23:59:59Z", millis, "9999-12-31T23:59:59Z"},
		{"%m.%d.%Y", "", 0, "13.03.2026", date, "!month 13"},
		{"dmy", "", 0, "01/02/2026 10:00", millis, "!has no offset"},
		{"", vienna, 0, "2026-10-25 02:30", millis, "2026-10-25T01:30:00Z"},
		{"", vienna, 0, "2026-10-25 02:40", millis, "!occurs twice"},
		{"", vienna, 0, "2026-03-29 02:30", local, "2026-03-29T02:30:00Z"},
	} {
		zone, _ := LoadZone(c.zone)
		parser, _ := New(Options{Format: c.format, Zone: zone})
		row := Row{Parser: parser, Names: []string{"f", "g"}[:c.stamps], Text: c.text}
		row.Stamp.Millis = time.Date(2026, 10, 25, 1, 30, 0, 0, time.UTC).UnixMilli()
		at, found, err := row.Read("f", c.text, c.target)
		got := at.UTC().Format(time.RFC3339Nano)
		if !found {
			got = asItIs
		}
		if reason, fails := strings.CutPrefix(c.want, "!"); fails != (err != nil) || fails && !strings.Contains(err.Error(), reason) || !fails && got != c.want {
			t.Errorf("%+v: got %s, %v", c, got, err)
		}
	}
}

// A field and the record's timestamp must never disagree.
func FuzzRowAgreesWithParse(f *testing.F) {
	for _, text := range []string{"1773482400.5", "14.03.2026 10:00:00,1239", "2026-03-14T24:00+01:00", "20260314"} {
		f.Add("", text)
	}
	zone, _ := LoadZone("Europe/Vienna")
	f.Fuzz(func(t *testing.T, format, text string) {
		parser, err := New(Options{Format: format, Zone: zone})
		if err != nil {
			return
		}
		stamp, invalid := parser.Parse(text)
		at, _, err := (&Row{parser, []string{"f"}, text, stamp}).Read("f", text, Target{Kind: Instant})
		if difference := at.UnixMilli() - stamp.Millis; invalid == nil && err == nil && (difference < -1 || difference > 0) {
			t.Fatalf("the field has %v, and the record %d", at, stamp.Millis)
		}
	})
}
