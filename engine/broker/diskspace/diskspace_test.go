package diskspace

import (
	"log/slog"
	"strings"
	"testing"

	"cairn/engine/kafka/catalog"
)

// Whoever reads the log learns that records are refused, and when that is over, once each.
func TestAFullLogDirectoryIsInTheLog(t *testing.T) {
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, nil))
	dirs := func(full bool) []catalog.LogDir {
		return []catalog.LogDir{{ID: catalog.UUID{1}, Path: "/a"}, {ID: catalog.UUID{2}, Path: "/b", Full: full}}
	}
	for _, step := range []struct {
		before, after bool
		want          string
	}{{false, true, "records are refused"}, {true, true, ""}, {true, false, "accepted again"}, {false, false, ""}} {
		log.Reset()
		LogChanges(logger, dirs(step.before), dirs(step.after))
		if got := log.String(); !strings.Contains(got, step.want) || strings.Contains(got, "/a") || (got == "") != (step.want == "") {
			t.Errorf("full %v, then %v: %q", step.before, step.after, got)
		}
	}
}
