package steps

import (
	"strings"
	"testing"
)

func TestWindowsReadTimesWithAFormatAndAZone(t *testing.T) {
	const berlin, secondPass = `; time_zone = "Europe/Berlin"`, 1792891800_000 // 2026-10-25T01:30:00Z
	for _, c := range []struct {
		settings, value string
		timestamp       int64
		want            string
	}{
		{"", `"14.03.2026 10:00"`, 0, `"2026-03-14T10:00:00Z"`},
		{"", `202603141000`, 0, `"2026-03-14T10:00:00Z"`},
		{berlin, `"20260314100030"`, 0, `"2026-03-14T10:00:00+01:00"`},
		{`; time_unit = "ms"`, `202603141000`, 0, `"1976-06-02T22:39:00Z"`},
		{`; time_format = "%Y%m%d%H%M"`, `202603141000`, 0, `"2026-03-14T10:00:00Z"`},
		{`; time_unit = "s"`, `"2026-03-14 10:00"`, 0, `"2026-03-14T10:00:00Z"`},
		{`; time_format = "mdy"` + berlin, `"07/02/26 1:00 PM"`, 0, `"2026-07-02T13:00:00+02:00"`},
		{berlin, `"2026-10-25 02:30"`, secondPass + 2000, `"2026-10-25T02:30:00+01:00"`},
		{berlin, `"2026-10-25 02:30"`, secondPass - 3600_000, `"2026-10-25T02:30:00+02:00"`},
		{berlin, `"2026-10-25 02:30"`, 0, `step 1 (window): field .t: "2026-10-25 02:30" occurs twice in Europe/Berlin`},
		{"", `"14/03/2026"`, 0, `step 1 (window): field .t: "14/03/2026" does not show the order of day, month and year; set time_format to dmy`},
	} {
		p := start(t, file(`type = "window"; size = "1m"; time = "t"`+c.settings, `type = "jq"; expr = '.start'`), Env{})
		got := append(process(p, record("k", c.timestamp, `{"t":`+c.value+`}`)), show(p.Flush(t.Context()))...)
		if len(got) != 1 || !strings.HasPrefix(got[0], c.want) {
			t.Errorf("%s%s: %q, want %s", c.value, c.settings, got, c.want)
		}
	}
}

func TestInvalidTimeSettings(t *testing.T) {
	for settings, want := range map[string]string{
		`time = "t"; time_zone = "local"`:                  `time_zone "local" is not a time zone`,
		`time = "t"; time_format = "dd.MM.yyyy"`:           "strftime pattern",
		`time = "t"; time_format = "dmy"; time_unit = "s"`: "cannot be combined",
		`time_format = "dmy"`:                              "time is missing",
	} {
		for _, step := range []string{`type = "window"; size = "1m"; `, `type = "jq"; expr = "."; `} {
			if _, err := Parse(file(step + settings)); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s%s: %v", step, settings, err)
			}
		}
	}
}

func TestJQReadsTimesWithAUnitAFormatAndAZone(t *testing.T) {
	const berlin, secondPass = `; time_zone = "Europe/Berlin"`, 1792891800_000 // 2026-10-25T01:30:00Z
	for _, c := range []struct{ settings, value, want string }{
		{"", `1773482400`, "1970-01-21T12:38:02Z"},
		{berlin, `1773482400`, "1970-01-21T12:38:02Z"},
		{`; time_unit = "s"`, `"1773482400"`, "2026-03-14T10:00:00Z"},
		{`; time_unit = "auto"`, `202603141000`, "2026-03-14T10:00:00Z"},
		{`; time_unit = "auto"`, `1773482400000000000`, "2026-03-14T10:00:00Z"},
		{`; time_format = "%Y%m%d%H%M"`, `202603141000`, "2026-03-14T10:00:00Z"},
		{`; time_format = "mdy"` + berlin, `"07/02/26 1:00 PM"`, "2026-07-02T11:00:00Z"},
		{berlin, `"2026-10-25 02:30"`, "2026-10-25T01:30:00Z"},
		{"", `"14/03/2026"`, "set time_format to dmy"},
		{"", `"1773482400"`, "is neither milliseconds"},
		{"", `"1969-12-31T00:00:00Z"`, "step 1 (jq): time: "},
		{`; time_unit = "s"`, `1773482400000`, `is not a time since 1970 with time_unit "s"`},
	} {
		p := start(t, file(`type = "jq"; time = ".t"`+c.settings, `type = "jq"; expr = 'now | floor | todate'`), Env{})
		if got := process(p, record("k", secondPass, `{"t":`+c.value+`}`)); len(got) != 1 || !strings.Contains(got[0], c.want) {
			t.Errorf("%s%s: %q, want %s", c.value, c.settings, got, c.want)
		}
	}
}

func TestOnlyNewTimeSettingsChangeTheLayoutOfState(t *testing.T) {
	layout := func(table map[string]any) string {
		table["size"], table["time"] = "1s", "t"
		return parseWindow(newSettings(table), options{formerDefaults: true}).layout()
	}
	expect(t, []string{layout(map[string]any{}), layout(map[string]any{"time_zone": "+01:00"})}, `window 1000 [] "" ".t" auto`, `window 1000 [] "" ".t" auto "" "+01:00"`)
}
