package cli

import (
	"strings"
	"testing"
	"time"
)

func TestZoneNote(t *testing.T) {
	tokyo := time.FixedZone("JST", 9*3600)
	for _, c := range []struct {
		text        string
		used, local *time.Location
		want        string
	}{
		{"2026-12-22", time.UTC, tokyo, "read as UTC, which is 2026-12-22 09:00 JST here"},
		{"2026-12-22", tokyo, tokyo, "read as local time, which is 2026-12-21 15:00 UTC"},
		{"2026-12-22", time.UTC, time.UTC, ""}, {"2026-12-22T00:00Z", tokyo, tokyo, ""}, {"7d", time.UTC, tokyo, ""},
	} {
		if got := ZoneNote("from", c.text, time.Now().In(c.used), c.local); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v gives %q", c, got)
		}
	}
}
