package summarize

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestZoneNote(t *testing.T) {
	now := time.Date(2026, 12, 24, 0, 0, 0, 0, time.FixedZone("JST", 9*3600))
	for text, want := range map[string]string{
		"from_time=2026-12-22":                  `--from "2026-12-22" was read as UTC, which is 2026-12-22 09:00 JST here`,
		"from_time=7d&to_time=2026-12-22T18:00": "2026-12-23 03:00 JST",
		"from_time=2026-12-22&time_zone=UTC":    "",
		"from_time=2026-12-22T00:00Z":           "",
		"":                                      "",
	} {
		query, _ := url.ParseQuery(text)
		if got := zoneNote(query, now); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s gives %q", text, got)
		}
		if got := zoneNote(query, now.UTC()); got != "" {
			t.Errorf("%s gives %q on a machine in UTC", text, got)
		}
	}
}

func TestLocalZoneName(t *testing.T) {
	link := filepath.Join(t.TempDir(), "localtime")
	if err := os.Symlink("../usr/share/zoneinfo/Asia/Tokyo", link); err != nil {
		t.Fatal(err)
	}
	for _, value := range []string{"Asia/Tokyo", ":Asia/Tokyo", ":" + link} {
		t.Setenv("TZ", value)
		if name, ok := localZoneName(); name != "Asia/Tokyo" || !ok {
			t.Errorf("TZ=%s gives %q, %t", value, name, ok)
		}
	}
}
