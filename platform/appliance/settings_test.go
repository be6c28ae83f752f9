package appliance

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cairn/platform/appliance/settings"
)

// someSettings are those of a machine whose clock the test moves.
func someSettings(t *testing.T) (*settingsStore, *time.Duration) {
	now := time.Minute
	dir := t.TempDir()
	read := func(file []byte) (settings.Settings, error) {
		if bytes.Contains(file, []byte("wrong")) {
			return settings.Settings{}, errors.New("line 1")
		}
		return settings.Settings{Node: file, Secret: "a secret"}, nil
	}
	return &settingsStore{
		kept: filepath.Join(dir, "cairn.toml"), tried: filepath.Join(dir, "trial"), run: filepath.Join(dir, "run"), read: read,
		now: func() time.Duration { return now }, log: slog.New(slog.DiscardHandler),
	}, &now
}

func (w *settingsStore) holds(t *testing.T, want string) {
	t.Helper()
	if got, err := w.file(); err != nil || string(got) != want {
		t.Fatalf("the settings are %q, %v, want %q", got, err, want)
	}
}

func TestSettingsFromTheBootPartition(t *testing.T) {
	direct := func(f func() error) error { return f() }
	for _, name := range []string{"cairn.toml", "CAIRN.TOML", "cairn.toml.txt"} {
		w, _ := someSettings(t)
		boot := t.TempDir()
		if taken, err := w.take(boot, direct); taken || err != nil {
			t.Errorf("nothing is there: %v, %v", taken, err)
		}
		put := func(text string) {
			if err := os.WriteFile(filepath.Join(boot, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		put("lan = true\r\n")
		if taken, err := w.take(boot, direct); !taken || err != nil {
			t.Errorf("%s: %v, %v", name, taken, err)
		}
		w.holds(t, "lan = true\r\n")
		if left, _ := os.ReadDir(boot); len(left) > 0 {
			t.Errorf("%s is still there", name)
		}
		put("")
		if taken, err := w.take(boot, direct); taken || err == nil {
			t.Errorf("an empty file: %v, %v", taken, err)
		}
		put("\x00\x00\x00")
		if taken, err := w.take(boot, direct); taken || err != nil {
			t.Errorf("a file that was being wiped: %v, %v", taken, err)
		}
		w.holds(t, "lan = true\r\n")
		if left, _ := os.ReadDir(boot); len(left) > 0 {
			t.Errorf("%s is still there", name)
		}
		put("wrong")
		if taken, err := w.take(boot, direct); taken || err == nil || !strings.Contains(err.Error(), name+": line 1") {
			t.Errorf("a wrong file: %v, %v", taken, err)
		}
		w.holds(t, "lan = true\r\n")
		if left, _ := os.ReadDir(boot); len(left) != 1 {
			t.Error("a wrong file is gone, so that nobody can mend it")
		}
	}
}

func TestSettingsOnTrial(t *testing.T) {
	w, now := someSettings(t)
	w.holds(t, "")
	if err := w.try([]byte("one")); err != nil {
		t.Fatal(err)
	}
	w.holds(t, "one")
	if w.undo() {
		t.Error("undone at once")
	}
	if err := w.confirm(); !errors.Is(err, errNotShown) {
		t.Errorf("confirmed before the node has them: %v", err)
	}
	if err := errors.Join(w.open(), w.confirm()); err != nil {
		t.Fatal(err)
	}
	w.holds(t, "one")
	if err := w.confirm(); !errors.Is(err, errNoTrial) {
		t.Errorf("confirmed twice: %v", err)
	}

	if err := w.try([]byte("two")); err != nil {
		t.Fatal(err)
	}
	*now += tryTime - time.Second
	w.holds(t, "two")
	if err := w.try([]byte("wrong")); err == nil {
		t.Error("wrong settings are tried")
	}
	w.holds(t, "two")
	*now += time.Second
	w.holds(t, "one") // whether or not anybody has undone it yet
	if err := w.confirm(); !errors.Is(err, errNoTrial) {
		t.Errorf("confirmed too late: %v", err)
	}
	if !w.undo() || w.undo() {
		t.Error("undone once, and not twice")
	}
	w.holds(t, "one")

	if err := w.try([]byte("three")); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(w.tried); err != nil { // as the machine's memory is after a restart
		t.Fatal(err)
	}
	w.holds(t, "one")
	if w.undo() {
		t.Error("there is nothing to undo after a restart")
	}
}

func TestCommandLine(t *testing.T) {
	w, _ := someSettings(t)
	if got := strings.Join(w.commandLine(w.log), " "); got != "start --data /data/node" {
		t.Error(got)
	}
	if err := os.WriteFile(w.kept, []byte("expect = 3"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := w.open(); err != nil {
		t.Fatal(err)
	}
	want := "start --data /data/node --config " + w.run + "/cairn.toml --secret-file " + w.run + "/secret"
	if got := strings.Join(w.commandLine(w.log), " "); got != want {
		t.Errorf("%s\nwant %s", got, want)
	}
	for name, want := range map[string]string{"cairn.toml": "expect = 3", "secret": "a secret"} {
		info, err := os.Stat(filepath.Join(w.run, name))
		text, _ := os.ReadFile(filepath.Join(w.run, name))
		if err != nil || string(text) != want || info.Mode() != 0o600 {
			t.Errorf("%s: %q, %v, %v", name, text, info.Mode(), err)
		}
	}
}
