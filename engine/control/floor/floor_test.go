package floor

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/control/doctor"
	"cairn/platform/vfs"
)

func TestOnlyResponsesOfRelease6AreSupported(t *testing.T) {
	for response, want := range map[string]bool{
		``:                    false,
		`{"standing":"wait"}`: false,
		`{"server":2,"clock":"2027-01-05T10:00:00Z","cluster_time":"2027-01-05T10:00:00Z"}`: false,
		`{"server":2,"clock":"2027-01-05T10:00:00Z","time_history":{}}`:                     true,
	} {
		if got := (releases{}).Supports([]byte(response)); got != want {
			t.Errorf("%q: supported is %t, want %t", response, got, want)
		}
	}
}

func TestJoiningVersions(t *testing.T) {
	for version, refused := range map[string]bool{
		"cd9cfdc": true, "5dc0186c": true, "0.20261201.091244+g5dc0186": true,
		"b0ad1b00": false, "0.20270105.104702+gb0ad1b0": false, "unknown": false,
	} {
		if err := CheckBuild(version); (err != nil) != refused {
			t.Errorf("%s: got %v, want a refusal: %t", version, err, refused)
		}
	}
}

func TestDoctorNamesARefusedNodeWhileItRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewGuard(vfs.NewMem(), "/", slog.New(slog.DiscardHandler))
		reported := func() bool {
			var facts doctor.Facts
			g.Facts()(&facts)
			return slices.ContainsFunc(doctor.Diagnose(&facts), func(f doctor.Finding) bool {
				return f.Code == "release-too-old" && f.Subject == "node/3"
			})
		}
		g.Refuse(3)
		if !reported() {
			t.Error("the refused node is not reported")
		}
		time.Sleep(refusalLife)
		if reported() {
			t.Error("the node is still reported after it has stopped")
		}
	})
}

func TestAnOlderPeerStopsOnlyANodeThatHasNeverJoined(t *testing.T) {
	fs, dir := vfs.OS(), t.TempDir()
	var logged strings.Builder
	log := slog.New(slog.NewTextHandler(&logged, nil))

	first := NewGuard(fs, dir, log)
	first.Refuse(2)
	first.MarkJoined()
	if older, ok := errors.AsType[*OlderError](first.Failed()); !ok || older.Node != 2 || HasJoined(fs, dir) {
		t.Fatalf("before the node has joined: error %v, joined %t", first.Failed(), HasJoined(fs, dir))
	}

	NewGuard(fs, dir, log).MarkJoined()
	logged.Reset()
	restarted := NewGuard(fs, dir, log)
	restarted.Refuse(2)
	restarted.Refuse(2)
	if err := restarted.Failed(); err != nil || strings.Count(logged.String(), Commit) != 1 {
		t.Errorf("after the node has joined: error %v, log %q", err, &logged)
	}
}
