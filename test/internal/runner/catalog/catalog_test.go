package catalog

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	got, err := Parse("# comment\n\na | gate | 2 | 1 | in:b | run -only x|y\nb | one | ~60 | ~0 | alone background emulator | true\n")
	want := []Suite{
		{Name: "a", Tier: Gate, Wall: 2 * time.Second, CPU: time.Second, LongForm: "b", Command: "run -only x|y"},
		{Name: "b", Tier: "one", Wall: time.Minute, Estimated: true, Alone: true, Background: true, Emulator: true, Command: "true"},
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %+v and error %v, want %+v", got, err, want)
	}
}

func TestMalformedTables(t *testing.T) {
	for table, want := range map[string]string{
		"a | t | 1 | true":              "not of the form",
		"a | t | 0 | 1 | | true":        "not of the form",
		"a | t | 1 | 1 | | ":            "not of the form",
		"a | t | 1 | 1 | lonely | true": "unknown trait",
		"a | t | 1 | 1 | in:b | true":   "missing",
		"a | t | 1 | 1 | in:a | true":   "itself a short form",
		"a|t|1|1||true\na|t|1|1||true":  "line 2: the suite a is listed twice",
	} {
		if _, err := Parse(table); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got the error %v, want %q", table, err, want)
		}
	}
}
