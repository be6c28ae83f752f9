package service

import (
	"context"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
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

func TestTheFirstSignalAsksToStop(t *testing.T) {
	stop := syscall.SIGHUP
	if signal.Ignored(stop) { // the tests run under nohup
		stop = syscall.SIGTERM
	}
	ended := make(chan int, 1)
	ctx := stopContext(context.Background(), func(code int) { ended <- code })
	if err := syscall.Kill(syscall.Getpid(), stop); err != nil {
		t.Fatal(err)
	}
	select {
	case <-ctx.Done():
	case <-time.After(10 * time.Second):
		t.Fatal("the signal was not seen")
	}
	if err := syscall.Kill(syscall.Getpid(), stop); err != nil {
		t.Fatal(err)
	}
	select {
	case code := <-ended:
		if code != 130 {
			t.Fatalf("exit code %d", code)
		}
	case <-time.After(10 * time.Second):
		t.Fatal("the second signal did not end the process")
	}
}

// nohup starts a program with SIGHUP ignored. The program runs as a process of its own here, as
// only a new one inherits that.
func TestHangUpIsIgnoredUnderNohup(t *testing.T) {
	const inside = "CAIRN_TEST_NOHUP"
	if os.Getenv(inside) != "" {
		ctx := StopContext(t.Context())
		for _, s := range []syscall.Signal{syscall.SIGHUP, syscall.SIGTERM} {
			if err := syscall.Kill(syscall.Getpid(), s); err != nil {
				t.Fatal(err)
			}
		}
		<-ctx.Done()
		if cause := context.Cause(ctx); !strings.Contains(cause.Error(), "terminated") {
			t.Fatalf("stopped by %v", cause)
		}
		return
	}
	nohup, err := exec.LookPath("nohup")
	if err != nil {
		t.Skip(err)
	}
	c := exec.CommandContext(t.Context(), nohup, os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=30s")
	c.Env = append(os.Environ(), inside+"=1")
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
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
