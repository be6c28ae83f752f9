package vfs

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestLockRespectsAPOSIXLock(t *testing.T) {
	f, err := os.Create(t.TempDir() + "/.lock")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}); err != nil {
		t.Fatal(err)
	}
	if _, err := OS().Lock(f.Name()); !errors.Is(err, ErrLocked) {
		t.Fatalf("got %v", err)
	}
}
