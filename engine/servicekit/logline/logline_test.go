package logline

import (
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestGuessLevel(t *testing.T) {
	for entry, want := range map[string]string{
		"2026-03-14 08:00:00,123 ERROR [main] pump stalled":            "err",
		"2026/03/14 08:00:00 [warn] 12#12: upstream is slow":           "warning",
		"[Sat Mar 14 08:00:00 2026] [core:notice] started":             "notice",
		`{"time":"08:00","level":"debug","msg":"an ERROR is unknown"}`: "debug",
		"time=08:00 level=INFO msg=started":                            "info",
		"FATAL: no disk":                                               "crit",
		"GET /error HTTP/1.1":                                          "",
		"no error, and ERROR_COUNT is 0":                               "",
		strings.Repeat("x ", guessBytes) + "ERROR":                     "",
		"": "",
	} {
		got := ""
		if l, ok := GuessLevel([]byte(entry)); ok {
			got = l.String()
		}
		if got != want {
			t.Errorf("GuessLevel(%q) = %q, want %q", entry, got, want)
		}
	}
}

func TestPatternsAgreeWithRegularExpressions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pattern, name := rapid.StringMatching(`[ab*]{0,6}`).Draw(t, "pattern"), rapid.StringMatching(`[ab]{0,6}`).Draw(t, "name")
		want := regexp.MustCompile("^" + strings.ReplaceAll(pattern, "*", ".*") + "$").MatchString(name)
		if matches(pattern, name) != want {
			t.Fatalf("want %v", want)
		}
	})
}

func TestFilter(t *testing.T) {
	headers := map[string]string{Host: "Press-3", Peer: "192.0.2.7", Severity: "warning", App: "postfix/smtpd", Unit: "postfix.service"}
	for _, c := range []struct {
		filter Filter
		want   bool
	}{
		{Filter{}, true},
		{Filter{Level: new(Warning)}, true},
		{Filter{Level: new(Error)}, false},
		{Filter{Hosts: []string{"oven", " press-*"}}, true},
		{Filter{Hosts: []string{"192.0.2.7"}}, true},
		{Filter{Hosts: []string{"press"}}, false},
		{Filter{Apps: []string{"post*d"}, Level: new(Debug)}, true},
		{Filter{Apps: []string{"postfix.service"}, Hosts: []string{"oven"}}, false},
	} {
		if got := c.filter.Match(func(name string) []byte { return []byte(headers[name]) }); got != c.want {
			t.Errorf("%+v matches: %v", c.filter, got)
		}
	}
	if f := (Filter{Level: new(Debug)}); f.Match(func(string) []byte { return nil }) {
		t.Error("an entry without a severity matches one")
	}
}
