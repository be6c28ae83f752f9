package vfs

import (
	"path"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestWatchAgesTheOldestOperationOfEachDirectory(t *testing.T) {
	wakes := 0
	w := NewWatch([]string{"/data", "/data/ssd/"}, func() { wakes++ })
	fs := w.Wrap(OS())
	expect := func(wantIdle bool, want ...time.Duration) {
		t.Helper()
		if ages, idle := w.Advance(1); !slices.Equal(ages, want) || idle != wantIdle {
			t.Fatalf("ages %v, idle %v; want %v, %v", ages, idle, want, wantIdle)
		}
	}
	Begin(fs, "/database/file")
	expect(true, 0, 0)
	first := Begin(fs, "/data/ssd2")
	expect(false, 0, 0)
	second, inner := Begin(fs, "/data"), Begin(fs, "/data/ssd/t-0/log")
	expect(false, 1, 0)
	expect(false, 2, 1)
	first.End()
	expect(false, 2, 2)
	second.End()
	inner.End()
	expect(true, 0, 0)
	if wakes != 2 {
		t.Errorf("%d wakeups, want one for each interval with I/O", wakes)
	}
}

func TestWatchSeesEveryOperation(t *testing.T) {
	dir, seen := t.TempDir(), false
	w := NewWatch([]string{dir}, func() { seen = true })
	fs, name := w.Wrap(OS()), path.Join(dir, "file")
	var f File
	for i, op := range []func(){
		func() { f, _ = fs.Open(name, Create) },
		func() { _, _ = f.WriteAt([]byte{1}, 0) },
		func() { _, _ = f.ReadAt([]byte{1}, 0) },
		func() { _, _ = f.Size() },
		func() { _ = f.Preallocate(0, 1) },
		func() { _ = f.Truncate(1) },
		func() { _ = f.Sync() },
		func() { _, _ = f.Map(0) },
		func() { _ = WriteBack(f, 0, 0) },
		func() { DropCache(f, 0, 0) },
		func() { BypassCache(f) },
		func() { BeginOn(f.(Descriptor)).End() },
		func() { _ = f.Close() },
		func() { _ = fs.Rename(name, name) },
		func() { _, _ = fs.Stat(name) },
		func() { _, _ = Modified(fs, name) },
		func() { _ = fs.Remove(name) },
		func() { _ = fs.MkdirAll(name) },
		func() { _, _ = fs.Lock(name) },
		func() { _, _ = fs.List(dir) },
		func() { _ = fs.SyncDir(dir) },
		func() { _, _ = fs.Usage(dir) },
	} {
		seen = false
		op()
		if _, idle := w.Advance(0); !seen || !idle {
			t.Errorf("operation %d: begun %v, ended %v", i, seen, idle)
		}
	}
	if WriteBack(f, 0, 0) == nil {
		t.Error("WriteBack did not reach the closed file")
	}
}

func TestWatchBoundsTheOperationsOnAHungDisk(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w := NewWatch([]string{dir}, func() {})
		fs, thaw := w.Wrap(OS()), make(chan struct{})
		before, _ := fs.Usage(dir)
		var begun atomic.Int32
		for range 3 * runningMax {
			go func() {
				defer Begin(fs, dir).End()
				begun.Add(1)
				<-thaw
			}()
		}
		synctest.Wait()
		w.Advance(0)
		w.Advance(lastUsageAfter)
		if u, err := fs.Usage(dir); u != before || err != nil || begun.Load() != runningMax {
			t.Errorf("usage %v, %v; %d operations run", u, err, begun.Load())
		}
		close(thaw) // the test fails if a goroutine stays blocked
	})
}

// queuedUsage is a file system whose Usage waits for its result.
type queuedUsage struct {
	FS
	results chan Usage
}

func (q queuedUsage) Usage(string) (Usage, error) { return <-q.results, nil }

func TestUsageDoesNotWaitForItsOwnHungCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, results, got := NewWatch([]string{"/data"}, func() {}), make(chan Usage, 1), make(chan Usage)
		defer close(results)
		fs := w.Wrap(queuedUsage{results: results})
		results <- Usage{Free: 7}
		for range 2 {
			go func() { u, _ := fs.Usage("/data"); got <- u }()
			synctest.Wait()
			w.Advance(0)
			w.Advance(lastUsageAfter)
			if u := <-got; u.Free != 7 {
				t.Fatalf("usage %v", u)
			}
		}
		if _, idle := w.Advance(0); idle {
			t.Error("the hung call is no longer watched")
		}
	})
}

func BenchmarkWatchedWrite(b *testing.B) {
	b.Run("watch alone", func(b *testing.B) {
		d := NewWatch([]string{"/"}, func() {}).dirs[0]
		for b.Loop() {
			d.begin().End()
		}
	})
	dir := b.TempDir()
	for name, fs := range map[string]FS{"plain": OS(), "watched": NewWatch([]string{dir}, func() {}).Wrap(OS())} {
		b.Run(name, func(b *testing.B) {
			f, err := fs.Open(path.Join(dir, name), Create)
			for record := make([]byte, 100); err == nil && b.Loop(); {
				_, err = f.WriteAt(record, 0)
			}
			if err != nil || f.Close() != nil {
				b.Fatal(err)
			}
		})
	}
}
