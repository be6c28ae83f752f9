package data

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDataReplayWarnsOnlyWithoutALogDirectory(t *testing.T) {
	t.Parallel()
	mountPoint := t.TempDir()
	if text := absenceWarning("/data", mountPoint); !strings.Contains(text, "not mounted") {
		t.Errorf("the warning for an empty mount point is %q", text)
	}
	if err := os.WriteFile(filepath.Join(mountPoint, "meta.properties"), []byte("version=1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if text := absenceWarning("/data", mountPoint); text != "" {
		t.Errorf("the warning for a log directory is %q", text)
	}
}
