package selection

import (
	"testing"
	"time"
)

var now = time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)

func TestNumbersThatResembleTimes(t *testing.T) {
	for text, want := range map[string]string{
		"1773475200": "@1773475200", "1773475200123": "@1773475200123", "1773475200123456": "@1773475200123", "1773475200123456789": "@1773475200123",
		"20260314": "2026-03-14", "202603140830": "2026-03-14T08:30", "offset:1773475200": "", "2026": "", "20261399": "",
		"1000000000": "", "2147483647": "", "9223372036854775807": "",
	} {
		if p, ok := Parse(text, now); !ok || p.Kind != AtOffset || p.AsTime(now) != want {
			t.Errorf("%s gives %+v, %q", text, p, p.AsTime(now))
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{"1773475200", "2026031408", "6 months ago", "1960-01-01", "a/+/#", "offset:"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		p, _ := Parse(text, now)
		if p.Offset < 0 || p.Millis < 0 || !ParseKey(text).Match([]byte(text)) {
			t.Errorf("%q gives %+v", text, p)
		}
		if spelling := p.AsTime(now); spelling != "" {
			if again, ok := Parse(spelling, now); !ok || again.Kind != AtTime {
				t.Errorf("%q is no time", spelling)
			}
		}
	})
}
