package recordfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cairn/engine/format/timefield"
)

var berlin, _ = timefield.LoadZone("Europe/Berlin")

func timesOf(records []Record) string {
	var list []string
	for _, r := range records {
		list = append(list, time.UnixMilli(*r.Timestamp).UTC().Format("01-02 15:04"))
	}
	return strings.Join(list, ", ")
}

func timeIn(zone *time.Location, fields ...string) Options {
	return Options{Time: TimeOptions{Fields: fields, Zone: zone}}
}

// autumn returns a table with times on the day on which Berlin has 02:00 to 02:59 twice.
func autumn(clocks string) string {
	return "t\n2026-10-25 " + strings.ReplaceAll(clocks, " ", "\n2026-10-25 ") + "\n"
}

func TestRecordsGetTheTimeOfTheirFields(t *testing.T) {
	const hobo = "\"Plot Title: Hall\"\n\"#\",\"Date Time, GMT-04:00\",\"Temp, °C\"\n1,05/12/26 11:30:00 PM,20.1\n2,05/13/26 12:00:00 AM,20.2\n"
	for _, c := range []struct {
		name, content string
		o             Options
		want, note    string
	}{
		{"a.dat", toa5, timeIn(nil, "TIMESTAMP"), "03-14 23:59, 03-15 00:00", "without an offset in UTC"},
		{"a.txt", hobo, timeIn(nil, "Date Time"), "05-13 03:30, 05-13 04:00", "order mdy, as line 4 shows; reading times in UTC-04:00"},
		{"a.csv", hobo, timeIn(berlin, "Date Time, GMT-04:00"), "05-12 21:30, 05-12 22:00", "from 2026-05-12T21:30:00Z to 2026-05-12T22:00:00Z"},
		{"a.csv", "d;c\n01/02/2026;10:00\n13/02/2026;9:00\n", timeIn(berlin, "d", "c"), "02-01 09:00, 02-13 08:00", "order dmy"},
		{"a.csv", "d;c\n14.03.2026;10:00\n", timeIn(nil, "d"), "03-14 00:00", `all times are midnight: add --time-field "c"`},
		{"a.csv", "t\n26.03.14 10:00\n", timeIn(nil, "t"), "03-26 10:00", "reading dates as day.month.year"},
		{"a.csv", "t\n1403261000\n", timeIn(nil, "t"), "06-20 10:43", "reading numbers as Unix time"},
		{"a.csv", "t\n202603141000\n", timeIn(nil, "t"), "03-14 10:00", "without an offset in UTC"},
		{"a.csv", "t\n03/03/2026 10:00\n", timeIn(nil, "t"), "03-03 10:00", ""},
		{"a.csv", "t;v\n1773475200,5;1,5\n", timeIn(nil, "t"), "03-14 08:00", ""},
		{"a.log", `{"a.b":1773475200000}` + "\n" + `{"a":{"b":1},"a.b":"2026-03-14T10:00+01:00"}`, timeIn(nil, "a.b"), "03-14 08:00, 03-14 09:00", ""},
		{"a.csv", autumn("01:00 02:00 02:00 03:00"), timeIn(berlin, "t"), "10-24 23:00, 10-25 00:00, 10-25 01:00, 10-25 02:00", ""},
	} {
		got, f, err := readAll(c.name, c.content, c.o)
		if err != nil || timesOf(got) != c.want || !strings.Contains(f.Notes[len(f.Notes)-1], c.note) {
			t.Errorf("%q: %s, %v\n%+v", c.content, timesOf(got), err, f)
		}
	}
}

func TestUnclearTimesAreRefusedBeforeAnyRecord(t *testing.T) {
	for _, c := range []struct {
		content string
		zone    *time.Location
		line    int
		cause   string
	}{
		{"t\n01/02/2026\n02/02/2026\n", nil, 2, `"01/02/2026" does not show the order of day, month and year; set --time-format to dmy (for 2026-02-01) or mdy`},
		{"t\n13/02/2026\n02/14/2026\n", nil, 3, "line 2 has the order dmy"},
		{"t,v\n2026-03-14,1\n,2\n", nil, 3, "has no value"},
		{"T,v\n2026-03-14,1\n", nil, 2, `it has "T", "v"`},
		{"t (EST/EDT)\n2026-03-14 10:00\n", nil, 2, "set --time-zone"},
		{"t\n1.77348E+12\n", nil, 2, "lost digits"},
		{"t\n260314100000\n", nil, 2, "a date with a two-digit year, or Unix milliseconds in 1978"},
		{"t\n10:00\n", nil, 2, "has no date"},
		{"t\n2926-03-14\n", nil, 2, "after the year 2262"},
		{"t\n2026-03-29 01:30\n2026-03-29 02:30\n", berlin, 3, "does not exist in Europe/Berlin"},
		{autumn("01:30 02:00 02:30 03:00"), berlin, 3, "set --time-zone to +01:00 or +02:00"},
		{autumn("01:00 01:00 02:00 02:00 03:00 03:00"), berlin, 4, "occurs twice"},
		{autumn("01:30 02:00 02:00 02:30 02:30 03:00"), berlin, 3, "occurs twice"},
		{autumn("01:50 02:11 02:10 02:20 03:00"), berlin, 3, "occurs twice"},
		{autumn("02:30 02:00"), berlin, 2, "occurs twice"},
	} {
		_, err := Open("a.csv", strings.NewReader(c.content), int64(len(c.content)), timeIn(c.zone, "t"))
		if e, ok := errors.AsType[*Error](err); !ok || e.Line != c.line || !strings.Contains(e.Cause, c.cause) {
			t.Errorf("%q: %v, want line %d and %q", c.content, err, c.line, c.cause)
		}
	}
}

func TestTheOrderOfRowsSettlesRepeatedTimes(t *testing.T) {
	change := time.Date(2026, 10, 25, 1, 0, 0, 0, time.UTC)
	rapid.Check(t, func(t *rapid.T) {
		interval := time.Duration(rapid.SampledFrom([]int{1, 7, 15, 30, 45, 60}).Draw(t, "minutes")) * time.Minute
		phase, sensors := time.Duration(rapid.IntRange(0, 3599).Draw(t, "phase"))*time.Second, rapid.IntRange(1, 3).Draw(t, "sensors")
		var want []int64
		for at := change.Add(phase - 4*time.Hour); at.Before(change.Add(3 * time.Hour)); at = at.Add(interval) {
			want = append(want, at.UnixMilli())
		}
		if want = slices.Repeat(want, sensors); rapid.Bool().Draw(t, "interleaved") {
			slices.Sort(want)
		}
		if rapid.Bool().Draw(t, "newest first") {
			slices.Reverse(want)
		}
		text := "t\n"
		for _, millis := range want {
			text += time.UnixMilli(millis).In(berlin).Format("02.01.2006 15:04:05\n")
		}
		records, _, err := readAll("a.csv", text, timeIn(berlin, "t"))
		if err != nil || !slices.EqualFunc(records, want, func(r Record, millis int64) bool { return *r.Timestamp == millis }) {
			t.Fatalf("%v\n%s%s", err, text, timesOf(records))
		}
	})
}

func TestThePreviousRecordOfAStreamSettlesARepeatedTime(t *testing.T) {
	var text string
	for _, clock := range strings.Fields("01:50 02:10 02:30 02:50 02:00 02:30") {
		text += fmt.Sprintf("{\"t\":\"2026-10-25 %s\"}\n", clock)
	}
	o := timeIn(berlin, "t")
	o.Format = JSONLines
	var got []Record
	err := Stream(strings.NewReader(text), o, func(r Record) error {
		got = append(got, r)
		return nil
	})
	if timesOf(got) != "10-24 23:50, 10-25 00:10, 10-25 00:30, 10-25 00:50, 10-25 01:00" || err == nil || !strings.HasPrefix(err.Error(), "line 6") {
		t.Errorf("%s, %v", timesOf(got), err)
	}
}
