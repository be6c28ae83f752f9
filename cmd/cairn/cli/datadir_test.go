package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The rules follow the disk of the data that the node of this machine has, also where they were moved.
func TestTuneFindsTheData(t *testing.T) {
	root := t.TempDir()
	put := func(name, text string) {
		t.Helper()
		name = filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	finds := func(want, reported string) {
		t.Helper()
		if got, err := DataDir(reported, root); err != nil || got != want {
			t.Errorf("%s, %v; want %s", got, err, want)
		}
	}
	here, err := filepath.Abs("cairn-data")
	if err != nil {
		t.Fatal(err)
	}
	finds(here, "")
	put(serviceSettings, "data = \"/var/lib/cairn\"\n")
	finds("/var/lib/cairn", "")
	put(serviceMoved, "[Service]\nEnvironment=\"CAIRN_DATA=/mnt/ssd/cairn\"\n")
	finds("/mnt/ssd/cairn", "")
	put("own.toml", "data = \"/own\"\n")
	t.Setenv("CAIRN_CONFIG", filepath.Join(root, "own.toml"))
	finds("/own", "")
	t.Setenv("CAIRN_DATA", "/variable")
	finds("/variable", "")
	finds("/said", "/said")
	t.Setenv("CAIRN_DATA", "")
	put("own.toml", "dat = 1\n")
	if got, err := DataDir("", root); err == nil || !strings.Contains(err.Error(), "--data") {
		t.Errorf("%s, %v", got, err)
	}
}
