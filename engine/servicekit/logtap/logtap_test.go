package logtap

import (
	"log/slog"
	"strings"
	"testing"
)

func TestEachLineIsReadOnceOrCounted(t *testing.T) {
	var out strings.Builder
	log := wrap(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}))).With("node", 1)
	log.Debug("detail")
	log.Warn("disk is slow", "took", "2s")
	lines, missed := Of(log).Read(t.Context(), "a")
	if len(lines) != 1 || missed != 0 || string(lines[0].Text) != `level=WARN msg="disk is slow" node=1 took=2s` || strings.Count(out.String(), "time=") != 2 {
		t.Fatalf("%q, %d missed; the log has %q", lines, missed, out.String())
	}
	for i := range 2000 {
		log.Info("line", "i", i)
	}
	lines, missed = Of(log).Read(t.Context(), "a")
	if missed == 0 || len(lines)+int(missed) != 2000 || !strings.HasSuffix(string(lines[len(lines)-1].Text), "i=1999") {
		t.Errorf("%d lines, %d missed", len(lines), missed)
	}
	go log.Info("later")
	if lines, _ = Of(log).Read(t.Context(), "a"); len(lines) != 1 {
		t.Errorf("%d lines after one more", len(lines))
	}
}
