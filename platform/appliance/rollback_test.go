package appliance

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestStaleCopiesAreDropped(t *testing.T) {
	dir := t.TempDir()
	ages := map[string]time.Duration{"cluster.json": 0, "ensemble/member.json": 0, "box.toml": 2 * time.Hour}
	for name, age := range ages {
		writeAged(t, filepath.Join(dir, name), "file", age)
		writeAged(t, filepath.Join(dir, name+".copy"), "copy", time.Hour)
	}
	dropStaleCopies(dir, slog.New(slog.DiscardHandler))
	for name, age := range ages {
		if _, err := os.Stat(filepath.Join(dir, name+".copy")); (err == nil) != (age > time.Hour) {
			t.Errorf("the copy of %s: %v", name, err)
		}
	}
}

func TestSettingsAreNotConfirmedDuringATrial(t *testing.T) {
	m := someMachine(t)
	if err := errors.Join(m.settingsStore.try([]byte("lan = true\n")), m.settingsStore.open()); err != nil {
		t.Fatal(err)
	}
	m.versions.wait("it has just started")
	if err := m.confirmSettings(); !errors.Is(err, errConfirmOnTrial) || m.settingsStore.left() == 0 {
		t.Errorf("during the trial: %v", err)
	}
	m.versions.waits.Store(nil)
	if err := m.confirmSettings(); err != nil || m.settingsStore.left() != 0 {
		t.Errorf("after the trial: %v", err)
	}
}
