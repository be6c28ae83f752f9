package harness

import (
	"os"
	"path/filepath"
	"testing"

	"cairn/platform/loopback"
	"cairn/test/nodes/process"
)

// logTailBytes is how much of each log a failed test prints.
const logTailBytes = 2000

// Spawn starts a program other than cairn, and kills it when the test ends.
func Spawn(t testing.TB, args ...string) *process.Process {
	t.Helper()
	p := &process.Process{}
	Must(t, p.Start(newLog(t, filepath.Base(args[0])), nil, args...))
	t.Cleanup(p.Forget)
	return p
}

// Address returns a free loopback address, which stays free while its server restarts.
func Address(t testing.TB) string {
	t.Helper()
	address, err := loopback.Address()
	Must(t, err)
	return address
}

// File writes a private temporary file, and returns its path.
func File(t testing.TB, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	Must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// newLog creates a file whose end is printed if the test fails.
func newLog(t testing.TB, name string) string {
	t.Helper()
	f, err := os.CreateTemp(t.ArtifactDir(), name+".*.log")
	Must(t, err)
	Must(t, f.Close())
	t.Cleanup(func() {
		if t.Failed() {
			text, _ := os.ReadFile(f.Name()) // an empty log says as much as the error would
			t.Logf("the end of the log of %s:\n%s", name, text[max(len(text)-logTailBytes, 0):])
		}
	})
	return f.Name()
}
