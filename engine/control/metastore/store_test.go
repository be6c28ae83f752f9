package metastore

import (
	"crypto/rand"
	"runtime"
	"sync/atomic"
	"testing"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

func openStore(t *testing.T) *Store {
	threads := mailbox.NewThreads(clock.System())
	flushes := syncer.New(threads, syncer.Config{Name: "test"})
	t.Cleanup(flushes.Close)
	e, err := ensemble.Open(
		ensemble.Config{Dir: t.TempDir(), NodeID: 1, Limits: limits.Derive(0).ZooKeeper},
		ensemble.Deps{Runtime: threads, FS: vfs.OS(), Syncer: flushes, Observer: observe.Discard(), Random: rand.Reader})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	s := New(e)
	if err := s.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSubscribersHaveAWriteWhenItReturns(t *testing.T) {
	s := openStore(t)
	var batches atomic.Int64
	cancel, err := s.ensemble.Subscribe("/watched", func(ensemble.Batch) {
		for range 1000 { // lets the writer run first, if it can
			runtime.Gosched()
		}
		batches.Add(1)
	})
	if err != nil {
		t.Fatal(err)
	}
	defer cancel()
	for i := range 20 {
		before := batches.Load()
		if err := s.Write(t.Context(), Upsert("/watched", nil)...); err != nil {
			t.Fatal(err)
		}
		if batches.Load() == before {
			t.Fatalf("write %d has returned before its subscriber was notified", i)
		}
	}
}
