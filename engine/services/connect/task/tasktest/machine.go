package tasktest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"cairn/platform/host"
)

// SetFreeMemory makes a directory look like the root of a machine of 64 MiB, of which that much is free.
func SetFreeMemory(t testing.TB, root host.Root, mib int) {
	t.Helper()
	file := filepath.Join(string(root), "proc", "meminfo")
	err := os.MkdirAll(filepath.Dir(file), 0o700)
	if err == nil {
		err = os.WriteFile(file+".new", fmt.Appendf(nil, "MemTotal: 65536 kB\nMemAvailable: %d kB\n", mib<<10), 0o600)
	}
	if err == nil {
		err = os.Rename(file+".new", file)
	}
	if err != nil {
		t.Fatal(err)
	}
}
