package vfs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func retrying(ctx context.Context, fault Fault) (FS, *Plan) {
	plan := NewPlan(fault)
	return WithRetries(ctx, WithErrors(OS(), plan), slog.New(slog.DiscardHandler)), plan
}

func TestOperationsOutlastAShortage(t *testing.T) {
	for errno, want := range map[syscall.Errno]Resource{syscall.EMFILE: Descriptors, syscall.ENFILE: SystemDescriptors, syscall.ENOMEM: KernelMemory} {
		synctest.Test(t, func(t *testing.T) {
			fsys, plan := retrying(t.Context(), Fault{Ops: OpOpen, Sticky: true, Err: errno})
			done, name := make(chan error, 1), t.TempDir()+"/file"
			go func() { done <- WriteFile(fsys, name, []byte("x")) }()
			time.Sleep(time.Minute)
			if recent, count := Shortages(fsys); len(done) > 0 || !slices.Equal(recent, []Resource{want}) || count == 0 {
				t.Errorf("%v: %d results, shortages %q, %d errors", errno, len(done), recent, count)
			}
			plan.Disarm()
			if err := <-done; err != nil {
				t.Error(err)
			}
			time.Sleep(shortageShown)
			if recent, _ := Shortages(fsys); len(recent) > 0 {
				t.Errorf("%q is still reported", recent)
			}
		})
	}
}

func TestAShortageDoesNotBlockTheStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		fsys, _ := retrying(ctx, Fault{Sticky: true, Err: syscall.EMFILE})
		cancel()
		began := time.Now()
		for range 10 {
			if _, err := fsys.List(t.TempDir()); !errors.Is(err, syscall.EMFILE) {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took < stopGrace || took > stopGrace+retryPauseMax {
			t.Errorf("the operations took %v", took)
		}
	})
}

func TestASyncIsNeverRetried(t *testing.T) {
	for _, op := range []Op{OpSync, OpSyncDir} {
		for _, cause := range []error{syscall.ENOMEM, syscall.ENOSPC, syscall.EDQUOT} {
			fsys, _ := retrying(t.Context(), Fault{Ops: op, Err: cause})
			if !Recoverable(fsys, ErrNoSpace) || Recoverable(fsys, syscall.EIO) {
				t.Error("exactly the shortages must be recoverable")
			}
			if err := WriteFile(fsys, t.TempDir()+"/file", nil); !errors.Is(err, cause) || Recoverable(fsys, ErrNoSpace) {
				t.Errorf("%v at %v: got %v, recoverable: %v", cause, op, err, Recoverable(fsys, ErrNoSpace))
			}
		}
	}
	library := errors.Join(&fs.PathError{Op: "write", Err: syscall.ENOSPC}, &fs.PathError{Op: "sync", Err: syscall.ENOMEM})
	if lacked := Lacked(fmt.Errorf("flush: %w", library)); lacked != "" {
		t.Errorf("a library's failed sync counts as a lack of %s", lacked)
	}
}

func TestRetriesKeepTheFastPaths(t *testing.T) {
	f, err := WithRetries(t.Context(), OS(), slog.New(slog.DiscardHandler)).Open(t.TempDir()+"/file", Create)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, ok := f.(Descriptor); !ok {
		t.Error("sendfile cannot use the file")
	}
	b := []byte("x")
	if n := testing.AllocsPerRun(100, func() { f.WriteAt(b, 0); f.ReadAt(b, 0) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestPressure(t *testing.T) {
	for _, c := range []struct {
		rank, number int
		want         Pressure
	}{{128, 191, PressureNone}, {129, 140, PressureHigh}, {1, 192, PressureHigh}, {1, 224, PressureCritical}, {201, 210, PressureCritical}} {
		e := cacheEntry{rank: c.rank, descriptor: descriptor{c.number, 256}}
		if got := e.pressure(200); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func TestSyncOfADirectoryRetriesOnlyItsOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for op, retried := range map[string]bool{"open": true, "sync": false} {
			fsys, _ := retrying(t.Context(), Fault{Ops: OpSyncDir, Err: &os.PathError{Op: op, Err: syscall.ENOMEM}})
			if err := fsys.SyncDir(t.TempDir()); (err == nil) != retried {
				t.Errorf("a failed %s gives %v", op, err)
			}
		}
	})
}
