package service

import (
	"context"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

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
	for repeat, deadline := time.Tick(duplicateWindow), time.After(10*time.Second); ; {
		select {
		case <-repeat:
			if err := syscall.Kill(syscall.Getpid(), stop); err != nil {
				t.Fatal(err)
			}
		case code := <-ended:
			if code != 130 {
				t.Fatalf("exit code %d", code)
			}
			return
		case <-deadline:
			t.Fatal("a later signal did not end the process")
		}
	}
}

func TestASignalThatArrivesTwiceAbortsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signals := make(chan os.Signal)
		defer close(signals)
		var stops, aborts atomic.Int32
		go handleSignals(signals, func(os.Signal) { stops.Add(1) }, func() { aborts.Add(1) })
		send := func(wantAborts int32) {
			t.Helper()
			signals <- syscall.SIGTERM
			synctest.Wait()
			if stops.Load() != 1 || aborts.Load() != wantAborts {
				t.Fatalf("got %d stops and %d aborts, want 1 and %d", stops.Load(), aborts.Load(), wantAborts)
			}
		}
		send(0)
		send(0)
		time.Sleep(duplicateWindow)
		send(1)
	})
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
