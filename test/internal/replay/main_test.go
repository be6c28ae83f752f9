package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The tests of engine/sim show that the overlay works where it fits.
func TestAnUnsuitableToolchainGetsAnEmptyOverlay(t *testing.T) {
	root := t.TempDir()
	runtime := filepath.Join(root, "src", "runtime")
	if err := os.MkdirAll(runtime, 0o755); err != nil {
		t.Fatal(err)
	}
	// Only the first edit fits this runtime.
	for name, text := range map[string]string{"synctest.go": "func synctestRun() {\n}\n", "proc.go": ""} {
		if err := os.WriteFile(filepath.Join(runtime, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for reason, tools := range map[string]toolchain{
		"this is go1.99.1":     {Root: root, Version: "go1.99.1"},
		"this is devel":        {Root: root, Version: "devel " + release},
		"downloaded toolchain": {Root: root, Version: release + ".1", ModuleCache: filepath.Dir(root)},
		"has no match":         {Root: root, Version: release + ".1 X:nodwarf5", ModuleCache: root + "-modules"},
		"no such file":         {Root: t.TempDir(), Version: release + ".1"},
	} {
		var warnings strings.Builder
		dir := t.TempDir()
		if err := writeOverlay(tools, dir, &warnings); err != nil {
			t.Fatal(err)
		}
		if got := warnings.String(); !strings.HasPrefix(got, "replay is not checked: ") || !strings.Contains(got, reason) {
			t.Errorf("%+v: the warning is %q, and lacks %q", tools, got, reason)
		}
		if got, err := os.ReadFile(filepath.Join(dir, "overlay.json")); string(got) != `{"Replace":{}}` {
			t.Errorf("%+v: the overlay is %s, %v", tools, got, err)
		}
	}
}
