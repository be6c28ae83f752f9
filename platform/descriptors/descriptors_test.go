package descriptors

import (
	"errors"
	"os"
	"syscall"
	"testing"
)

func TestEachPriorityLeavesDescriptorsToTheNext(t *testing.T) {
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 256, Max: before.Max}); err != nil {
		t.Fatal(err)
	}
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before)
	for p := Ordinary; p <= Peer; {
		f, err := os.Open(os.DevNull)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if errors.Is(p.Check(f), ErrExhausted) {
			if want := 192 + 16*uintptr(p); f.Fd() != want {
				t.Errorf("priority %d ends at descriptor %d, want %d", p, f.Fd(), want)
			}
			p++
		}
	}
}
