package ensemble

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble/jute"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/vfs/smalldisk"
)

// stuff fills a device with a file of somebody else's.
func stuff(t *testing.T, name string) {
	t.Helper()
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for err == nil {
		_, err = f.Write(make([]byte, 4096))
	}
}

// With a full device clients open sessions, read, delete and hold small elections; what is large is
// refused, and after a restart it is the same. When there is room again, everything is taken again,
// and nothing that was acknowledged is lost.
func TestWithAFullDeviceTheEnsembleGoesOn(t *testing.T) {
	smalldisk.Run(t, 64<<20, func(dir string) {
		cfg := Config{Dir: filepath.Join(dir, "ensemble"), Limits: limits.Derive(0).ZooKeeper}
		cfg.Limits.LogSegmentBytes = 64 << 10
		large := strings.Repeat("x", 100<<10)
		b := openThreads(t, cfg)
		client := b.session(&outbox{}, 4000).Session
		for i := range 20 {
			b.must(op(client, create(fmt.Sprint("/large", i), large, jute.Persistent)))
		}
		stuff(t, filepath.Join(dir, "others"))
		time.Sleep(2 * spaceCheckInterval) // the last look no longer holds good
		for round := range 2 {
			if _, err := b.do(op(client, create("/more", large, jute.Persistent)), nil); !errors.Is(err, ErrTreeFull) {
				t.Fatalf("round %d: a large znode on a full device: %v", round, err)
			}
			if s, err := b.Space(); err != nil || !s.Short() {
				t.Fatalf("%+v, %v", s, err)
			}
			client = b.session(&outbox{}, 4000).Session
			b.must(op(client, create(fmt.Sprint("/leader", round), "me", jute.Ephemeral)))
			for i := range 5 {
				b.must(op(client, jute.Op{Type: jute.OpDelete, Path: fmt.Sprint("/large", 5*round+i), Version: -1}))
			}
			b.close()
			b = openThreads(t, cfg)
		}
		if _, _, ok := b.get("/large9"); ok {
			t.Error("what was deleted is back")
		}
		if data, _, ok := b.get("/large10"); !ok || data != large {
			t.Error("what was not deleted is gone")
		}
		if err := os.Remove(filepath.Join(dir, "others")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * spaceCheckInterval)
		b.must(op(b.session(&outbox{}, 4000).Session, create("/more", large, jute.Persistent)))
	})
}

// A log that has no room at all waits, and what was asked meanwhile comes to pass as soon as there
// is room, on a node that is alone and does nothing else.
func TestALogWithoutSpaceGoesOnByItself(t *testing.T) {
	smalldisk.Run(t, 4<<20, func(dir string) {
		cfg := Config{Dir: filepath.Join(dir, "ensemble"), Limits: limits.Derive(0).ZooKeeper}
		cfg.Limits.BallastBytes = 0
		b := openThreads(t, cfg)
		stuff(t, filepath.Join(dir, "others"))
		responded := make(chan error, 1)
		go func() {
			for i := 0; ; i++ { // internal writes, which are never refused
				_, err := b.do(op(0, create(fmt.Sprint("/n", i), strings.Repeat("x", 10<<10), jute.Persistent)), nil)
				if b.Failed() != nil || err != nil || i == 100 {
					responded <- err
					return
				}
			}
		}()
		for !b.logWaits.Load() {
			if b.Failed() != nil {
				t.Fatal(b.Failed())
			}
			time.Sleep(time.Millisecond)
		}
		b.get("/n0")
		if err := os.Remove(filepath.Join(dir, "others")); err != nil {
			t.Fatal(err)
		}
		select {
		case err := <-responded:
			if err != nil {
				t.Fatal(err)
			}
		case <-time.After(20 * time.Second): // a minute later something else would wake it
			t.Fatal("there is room, and the log does not go on")
		}
	})
}

// A node that starts where nothing at all is free waits, and serves as soon as there is room.
func TestAStartWithoutSpaceGoesOnByItself(t *testing.T) {
	smalldisk.Run(t, 4<<20, func(dir string) {
		cfg := Config{Dir: filepath.Join(dir, "ensemble"), Limits: limits.Derive(0).ZooKeeper}
		cfg.Limits.BallastBytes = 0
		b := openThreads(t, cfg)
		b.must(op(0, create("/a", strings.Repeat("x", 1000), jute.Persistent)))
		b.close()
		stuff(t, filepath.Join(dir, "others"))
		for i := 0; ; i++ { // until not even the end of the log's last block is free
			b = openOn(t, mailbox.NewThreads(clock.System()), rand.Reader, cfg)
			for began := time.Now(); !b.Serving() && !b.logWaits.Load() && time.Since(began) < 10*time.Second; {
				time.Sleep(time.Millisecond)
			}
			if b.logWaits.Load() {
				break
			}
			if b.close(); i == 100 {
				t.Fatal("the log always finds room: the test shows nothing")
			}
		}
		if err := os.Remove(filepath.Join(dir, "others")); err != nil {
			t.Fatal(err)
		}
		for began := time.Now(); !b.Serving(); time.Sleep(time.Millisecond) {
			if time.Since(began) > 10*time.Second {
				t.Fatalf("does not serve: %+v", b.Status())
			}
		}
		b.close()
	})
}

// A snapshot that found no room is written soon after there is some, though hardly anything is
// written meanwhile.
func TestASnapshotWithoutSpaceIsWrittenLater(t *testing.T) {
	smalldisk.Run(t, 16<<20, func(dir string) {
		cfg := Config{Dir: filepath.Join(dir, "ensemble"), Limits: limits.Derive(0).ZooKeeper}
		cfg.Limits.BallastBytes, cfg.Limits.SnapshotEntries = 1<<20, 100
		s := scheduler(7)
		b := openOn(t, s, seeded(7), cfg)
		if !s.RunUntil(time.Minute, b.Serving) {
			t.Fatal("does not serve")
		}
		write := func(path, data string) {
			done := false
			b.Propose(Write{Entry: op(0, create(path, data, jute.Persistent))}, func(_ Applied, err error) {
				if done = true; err != nil {
					t.Error(err)
				}
			})
			if !s.RunUntil(time.Minute, func() bool { return done }) {
				t.Fatalf("%s is never written", path)
			}
		}
		for i := range 90 {
			write(fmt.Sprint("/n", i), strings.Repeat("x", 20<<10))
		}
		stuff(t, filepath.Join(dir, "others"))
		for i := 0; b.Status().Snapshot.Err == nil; i++ {
			if i == 100 {
				t.Fatal("the snapshot found room: the test shows nothing")
			}
			write(fmt.Sprint("/m", i), "")
		}
		if err := os.Remove(filepath.Join(dir, "others")); err != nil {
			t.Fatal(err)
		}
		if !s.RunUntil(2*time.Minute, func() bool { return b.Status().Snapshot.Err == nil && b.Status().Snapshot.Index > 0 }) {
			t.Fatalf("%+v", b.Status().Snapshot)
		}
		b.close()
	})
}

// Clients get sessions also where the tree is full, and beyond its budget after a restart: else
// nobody could delete anything.
func TestAFullTreeTakesSessionsAndDeletes(t *testing.T) {
	cfg := Config{Dir: tempDir(t), Limits: smallLimits()}
	cfg.Limits.TreeBytesMax = 1 << 20
	b := openThreads(t, cfg)
	client, count := b.session(&outbox{}, 4000).Session, 0
	add := func() error {
		_, err := b.do(op(client, create(fmt.Sprint("/n", count), strings.Repeat("x", 10_000), jute.Persistent)), nil)
		return err
	}
	for add() == nil {
		count++
	}
	for round := range 2 {
		client = b.session(&outbox{}, 4000).Session
		if err := add(); !errors.Is(err, ErrTreeFull) {
			t.Fatalf("round %d: a full tree takes more: %v", round, err)
		}
		b.must(op(client, jute.Op{Type: jute.OpDelete, Path: fmt.Sprint("/n", round), Version: -1}))
		b.close()
		cfg.Limits.TreeBytesMax = 1 << 18
		b = openThreads(t, cfg)
	}
	client = b.session(&outbox{}, 4000).Session
	for i := 2; i < count; i++ {
		b.must(op(client, jute.Op{Type: jute.OpDelete, Path: fmt.Sprint("/n", i), Version: -1}))
	}
	if err := add(); err != nil {
		t.Fatalf("an empty tree takes nothing: %v", err)
	}
}
