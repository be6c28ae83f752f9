package timefield

import (
	"errors"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func parser(t interface{ Fatal(...any) }, format, zone string) *Parser {
	o := Options{Format: format, Prefix: "time_"}
	var err error
	if zone != "" {
		if o.Zone, err = LoadZone(zone); err != nil {
			t.Fatal(err)
		}
	}
	p, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func utc(millis int64) string { return time.UnixMilli(millis).UTC().Format("2006-01-02 15:04:05.999") }

func TestSpellings(t *testing.T) {
	for want, texts := range map[string][]string{
		"2026-03-14 15:04:00": {
			"2026-03-14T15:04:00Z", "2026-03-14t15:04z", " 2026-03-14 15:04 ", "2026-03-14T16:04:00+01:00", "2026-03-14 10:04:00 -0500", "2026-03-14 16:04:00+01",
			"2026-03-14 15:04:00 UTC", "2026-03-14 20:34 GMT+5:30", "2026-03-14 16:04:00 +0100 CET", "2026-03-14T16:04+01:00[Europe/Berlin]", "2026/3/14 15:04",
			"2026.03.14 15:04", "2026年3月14日 15:04", "20260314T150400Z", "20260314 1504", "20260314150400", "202603141504", "2026-03-14_15-04-00",
			"14.03.2026 15:04", "14.3.26, 15:04:00", "14. 3. 2026 15.04.00", "15:04 14.03.2026", "14 Mar 2026 3:04 PM", "14-MAR-26 03:04:00 pm", "14Mar2026:15:04:00",
			"March 14th, 2026 at 3:04\u202fp.m.", "14. März 2026 15:04", "14 mars 2026 15:04", "Sat, 14 Mar 2026 15:04:00 GMT", "Sat Mar 14 15:04:00 2026",
			"Sat Mar 14 03:04:00 PM UTC 2026", "14/Mar/2026:16:04:00 +0100", "Sat Mar 14 2026 16:04:00 GMT+0100 (Central European Standard Time)",
			"1773500640", "1773500640000", "1773500640000999", "1773500640000999999", "1.77350064e9",
		},
		"2026-03-14 15:04:05.12": {"2026-03-14 15:04:05.12", "2026-03-14T15:04:05,120999999999Z", "1773500645.12", "14.03.2026 3:04:05.120 PM"},
		"2026-03-14 00:00:00":    {"2026-03-14", "20260314", "14.03.2026", "Mar 14, 2026", "2026-03-13 24:00:00", "2026-03-14 12:00 AM", "2026-03-14 12am", "2026-03-13T23:59:60Z"},
		"2026-02-01 12:30:00":    {"01.02.2026 12:30 PM"},
	} {
		for _, text := range texts {
			if got, err := parser(t, "", "").Parse(text); err != nil || utc(got.Millis) != want {
				t.Errorf("%s: %s, %v; want %s", text, utc(got.Millis), err, want)
			}
		}
	}
}

func TestFormatsAndZones(t *testing.T) {
	for _, c := range [][4]string{
		{"dmy", "", "01/02/2026", "2026-02-01 00:00:00"}, {"MDY", "GMT-04:00", "01/02/26 07:19:32 PM", "2026-01-02 23:19:32"},
		{"ymd", "", "26-02-01", "2026-02-01 00:00:00"}, {"mdy", "", "2026-02-01", "2026-02-01 00:00:00"}, {"mdy", "", "02.01.2026", "2026-02-01 00:00:00"},
		{"s", "Asia/Tokyo", "90", "1970-01-01 00:01:30"}, {"%s", "", "90.5", "1970-01-01 00:01:30.5"}, {"us", "", "1500", "1970-01-01 00:00:00.001"},
		{"excel", "+1", "46095.4166666667", "2026-03-14 09:00:00"},
		{"%d/%m/%Y %H:%M", "", "1/2/2026  8:05", "2026-02-01 08:05:00"}, {"%FT%T%:z", "Asia/Tokyo", "2026-03-14T10:00:00.5+01:00", "2026-03-14 09:00:00.5"},
		{"%y%m%d%H%M%S", "", "260314100005", "2026-03-14 10:00:05"}, {"%a %-d %B %Y %I.%M %p", "", "Sa 14 März 2026 12.30 am", "2026-03-14 00:30:00"},
		{"%Y %j %H%M", "", "2026 73 130", "2026-03-14 01:30:00"}, {"%Y %j %H%M", "", "2026 365 2400", "2027-01-01 00:00:00"},
		{"%F %T:%f", "", "2026-03-14 10:00:00:25", "2026-03-14 10:00:00.25"}, {"%Y年%m月%d日 %H時", "", "2026年3月14日 9時", "2026-03-14 09:00:00"},
		{"", "Europe/Berlin", "2026-03-29 01:59:59", "2026-03-29 00:59:59"}, {"", "Europe/Berlin", "2026-03-29 03:00", "2026-03-29 01:00:00"},
		{"", "Europe/Berlin", "2026-03-28 24:00", "2026-03-28 23:00:00"}, {"", "Europe/Berlin", "2026-10-25 02:30Z", "2026-10-25 02:30:00"},
		{"", "Europe/Berlin", "2026-10-25 02:30 CEST", "2026-10-25 00:30:00"}, {"", "Europe/Berlin", "2026-10-25 02:30 CET", "2026-10-25 01:30:00"},
	} {
		if got, err := parser(t, c[0], c[1]).Parse(c[2]); err != nil || utc(got.Millis) != c[3] {
			t.Errorf("%q: %s, %v", c, utc(got.Millis), err)
		}
	}
}

func TestRefusalsNameTheValueTheCauseAndTheFix(t *testing.T) {
	for _, c := range [][4]string{
		{"", "", "01/02/2026", "set time_format to dmy (for 2026-02-01) or mdy (for 2026-01-02)"},
		{"", "", "03-14-2026 10:00", "set time_format to mdy (for 2026-03-14)"},
		{"", "", "14/03/26", "dmy (for 2026-03-14) or ymd (for 2014-03-26)"},
		{"", "", "46095.5", "unit is unclear"}, {"", "", "30.02.2026", "no day 30 in month 2"}, {"dmy", "", "03/14/2026", "no day 3 in month 14"},
		{"", "", "2026-03-14 24:01", "invalid time of day"}, {"", "", "2026-03-14 13:00 AM", "invalid time of day"}, {"", "", "1969-12-31", "1970 to 9998"},
		{"", "", "10:00:00", "known spelling"}, {"", "", "Mar 14 10:00:00", "known spelling"}, {"", "", "14.03. 10:00", "known spelling"}, {"", "", "", "known spelling"},
		{"", "", "2026-03-14 10.50", "known spelling"}, {"", "", "2026-03-14-0500", "known spelling"}, {"", "", "14 jui 2026", "known spelling"}, {"", "", "NaN", "known spelling"},
		{"", "", "2026-03-14 10:00 CST", "abbreviation CST"}, {"ms", "", "2026-03-14", "not a number"}, {"ns", "", "-5", "1970 to 9998"},
		{"%Y%m%d", "", "2026034", "does not match time_format"}, {"%Y %j", "", "2026 366", "does not match"},
		{"", "Europe/Berlin", "2026-03-29 02:30", "does not exist in Europe/Berlin, where the clocks were set forward; if the device's clock does not change, set time_zone to +01:00 or +02:00"},
		{"", "America/New_York", "2026-11-01 01:30", "occurs twice in America/New_York"},
	} {
		if _, err := parser(t, c[0], c[1]).Parse(c[2]); err == nil || !strings.Contains(err.Error(), c[3]) || !strings.HasPrefix(err.Error(), `"`+c[2]+`" `) {
			t.Errorf("%q: %v", c, err)
		}
	}
	for format, want := range map[string]string{"dd.MM.yyyy": "strftime", "%F %H:%m": "twice", "%H:%M": "needs a year", "%F %I:%M": "needs %p", "%F %Q": "%Q", "%F %": "incomplete"} {
		if _, err := New(Options{Format: format}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", format, err)
		}
	}
	for _, name := range []string{"", "Local", "localtime", "Berlin", "../etc/passwd", "+25", "UTC+"} {
		if _, err := LoadZone(name); err == nil {
			t.Errorf("%q is a zone", name)
		}
	}
}

func TestEveryLocalTimeGivesItsInstantOrBothMeanings(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		zone := rapid.SampledFrom([]string{"Europe/Berlin", "America/Sao_Paulo", "Australia/Lord_Howe", "Pacific/Apia", "Asia/Kathmandu", "-03:30"}).Draw(t, "zone")
		spelling := rapid.SampledFrom([][2]string{
			{"", "2006-01-02 15:04:05"}, {"", "2.1.2006 3:04:05 PM"}, {"", time.ANSIC}, {"mdy", "01/02/06 03:04:05 PM"}, {"%Y%j%H%M%S", "2006002150405"},
		}).Draw(t, "spelling")
		p := parser(t, spelling[0], zone)
		at := time.Unix(rapid.Int64Range(1e8, 2e9).Draw(t, "second"), 0).In(p.zone)
		if _, change := at.ZoneBounds(); !change.IsZero() && change.Year() < 2060 {
			at = change.Add(time.Duration(rapid.IntRange(-7200, 7200).Draw(t, "from the change")) * time.Second)
		}
		got, err := p.Parse(at.Format(spelling[1]))
		if twice, ok := errors.AsType[*RepeatedError](err); ok {
			if time.UnixMilli(twice.Earlier).In(p.zone).Format(time.DateTime) == time.UnixMilli(twice.Later).In(p.zone).Format(time.DateTime) {
				got.Millis, _ = twice.Near(at.UnixMilli() + 60_000)
			}
		}
		if got.Millis != at.UnixMilli() {
			t.Fatalf("%v: %s, %v", at, utc(got.Millis), err)
		}
	})
}

// Releases of the window step accepted these layouts, and the values must keep their meaning.
func FuzzParse(f *testing.F) {
	for _, text := range []string{"2026-03-14T8:00:00,5+24:60", "2026-03-14 08:00:00-0130", "2026-03-14T08:00:00.1234567891+01", "2026-03-14 08:00", "Sat Mar 14 1:04 pm CET 2026"} {
		f.Add(text, "%d.%b %y %H%M %Z")
	}
	auto := parser(f, "", "")
	berlin, _ := LoadZone("Europe/Berlin")
	f.Fuzz(func(t *testing.T, text, format string) {
		if p, err := New(Options{Format: format, Zone: berlin}); err == nil {
			if got, err := p.Parse(text); err == nil && (got.Millis < 0 || got.Millis >= MillisEnd) {
				t.Fatalf("%d is out of range", got.Millis)
			}
		}
		got, err := auto.Parse(text)
		for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07", "2006-01-02T15:04", time.DateOnly} {
			want, wantErr := time.Parse(layout, strings.Replace(text, " ", "T", 1))
			if millis := want.UnixMilli(); wantErr == nil && len(text) <= 40 && millis >= 0 && millis < MillisEnd && (err != nil || got.Millis != millis) {
				t.Fatalf("%s, %v; want %v", utc(got.Millis), err, want)
			}
		}
	})
}

func BenchmarkParse(b *testing.B) {
	p := parser(b, "", "")
	for b.Loop() {
		if _, err := p.Parse("2026-03-14T08:00:00.123Z"); err != nil {
			b.Fatal(err)
		}
	}
}
