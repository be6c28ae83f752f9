package ci

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A dependency that pip resolves at installation can break a suite without any change to cairn.
func TestPipResolvesNoDependencies(t *testing.T) {
	install, found := regexp.MustCompile(`pip3?"?( -\S+)* install`), 0
	err := fs.WalkDir(os.DirFS(root), "test", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || filepath.Ext(path) == ".md" {
			return err
		}
		text, err := os.ReadFile(filepath.Join(root, path))
		for line := range strings.Lines(string(text)) {
			if !strings.Contains(line, "pip") || !install.MatchString(line) {
				continue
			}
			if found++; !strings.Contains(line, "--no-deps") {
				t.Errorf("%s installs unpinned dependencies; use python_env and a file in test/python:\n%s", path, line)
			}
		}
		return err
	})
	if err != nil || found == 0 {
		t.Fatalf("found %d installations, error: %v", found, err)
	}
}

func TestPythonEnvironmentsArePinned(t *testing.T) {
	files, err := fs.Glob(os.DirFS(root), "test/python/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d environments, error: %v", len(files), err)
	}
	pinned := regexp.MustCompile(`^(#.*|[\w.-]+==[\w.]+)\n$`)
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if !pinned.MatchString(line) {
				t.Errorf("%s: %q is not of the form NAME==VERSION", file, line)
			}
		}
	}
}
