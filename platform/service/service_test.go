package service

import (
	"context"
	"net"
	"path/filepath"
	"testing"
	"time"
)

func TestNotifyReachesTheManagersSocket(t *testing.T) {
	name := filepath.Join(t.TempDir(), "notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	t.Setenv("NOTIFY_SOCKET", name)
	if err := Notify("READY=1"); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 64)
	_ = l.SetReadDeadline(time.Now().Add(10 * time.Second))
	n, err := l.Read(b)
	if err != nil || string(b[:n]) != "READY=1" {
		t.Fatalf("%q %v", b[:n], err)
	}
	t.Setenv("NOTIFY_SOCKET", "")
	if err := Notify("READY=1"); err != nil {
		t.Fatal(err)
	}
}

// The manager is told as long as there is progress, and no more once something has made none for
// half of its time.
func TestTheWatchdogHearsOfProgressAlone(t *testing.T) {
	name := filepath.Join(t.TempDir(), "notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	t.Setenv("NOTIFY_SOCKET", name)
	t.Setenv("WATCHDOG_USEC", "6000")
	ctx, cancel := context.WithCancel(t.Context())
	stalled := []time.Duration{0, 2 * time.Millisecond, 3 * time.Millisecond, time.Hour, time.Millisecond}
	Watchdog(ctx, func() time.Duration {
		now := stalled[0]
		if stalled = stalled[1:]; len(stalled) == 0 {
			cancel()
		}
		return now
	})
	if err := Notify("END"); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 64)
	for reported := 0; ; reported++ {
		_ = l.SetReadDeadline(time.Now().Add(10 * time.Second))
		n, err := l.Read(b)
		if err != nil {
			t.Fatal(err)
		}
		if string(b[:n]) == "END" {
			if reported != 3 {
				t.Errorf("told %d times, want 3", reported)
			}
			break
		}
	}
	t.Setenv("WATCHDOG_PID", "1") // another process's
	Watchdog(t.Context(), nil)
}
