package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"cairn/platform/vfs"
	"cairn/platform/vfs/smalldisk"
)

// stuff fills what is left of a device with a file of somebody else's.
func stuff(t *testing.T, name string) {
	t.Helper()
	f, err := os.Create(name)
	must(t, err)
	defer f.Close()
	for err == nil {
		_, err = f.Write(make([]byte, 4096))
	}
}

// On a full device the log goes on from its ballast, then waits, loses nothing that was flushed,
// and goes on when there is room.
func TestAFullDeviceEndsNoLog(t *testing.T) {
	smalldisk.Run(t, 4<<20, func(dir string) {
		cfg := Config{Dir: filepath.Join(dir, "log"), SegmentBytes: 16 << 10, BallastBytes: 1 << 20}
		l, _, err := Open(cfg, Deps{FS: vfs.OS()}, none)
		must(t, err)
		if lacks := l.BallastLacks(); lacks != 0 {
			t.Fatalf("the ballast lacks %d bytes", lacks)
		}
		payload := string(bytes.Repeat([]byte("x"), 3000))
		index := uint64(0)
		write := func() error {
			index++
			must(t, l.Append(Batch{Entries: []Entry{entry(index, 1, fmt.Sprint(index, payload))}, HardState: &HardState{Term: 1, Commit: index - 1}}))
			return l.Flush()
		}
		for range 10 {
			must(t, write())
		}
		stuff(t, filepath.Join(dir, "others"))
		for err = write(); err == nil; err = write() {
		}
		if !errors.Is(err, ErrNoSpace) || l.Failed() != nil {
			t.Fatalf("at the end: %v, %v", err, l.Failed())
		}
		if index < 20 || l.BallastLacks() == 0 {
			t.Fatalf("only %d entries, and the ballast lacks %d", index, l.BallastLacks())
		}
		for range 3 { // what waits stays in its order
			if err := write(); !errors.Is(err, ErrNoSpace) {
				t.Fatal(err)
			}
		}
		l2, r, err := crashed(l, cfg)
		must(t, err)
		if got := uint64(len(r.Entries)); got < index-4 || got >= index {
			t.Fatalf("%d entries after a crash on a full device, %d written", got, index)
		}
		must(t, l2.Close())
		l, r, err = Open(cfg, Deps{FS: vfs.OS()}, none)
		must(t, err)
		index = uint64(len(r.Entries))
		if err := write(); !errors.Is(err, ErrNoSpace) {
			t.Fatal(err)
		}
		must(t, os.Remove(filepath.Join(dir, "others")))
		must(t, l.Flush())
		must(t, write())
		if lacks := l.BallastLacks(); lacks != 0 {
			t.Errorf("with room again the ballast lacks %d bytes", lacks)
		}
		must(t, l.Close())
		_, r, err = Open(cfg, Deps{FS: vfs.OS()}, none)
		must(t, err)
		for i, e := range r.Entries {
			if e.Index != uint64(i+1) || string(e.Data) != fmt.Sprint(i+1, payload) {
				t.Fatalf("entry %d of %d is %d: %.20q", i+1, len(r.Entries), e.Index, e.Data)
			}
		}
		if uint64(len(r.Entries)) != index {
			t.Fatalf("%d entries of %d", len(r.Entries), index)
		}
	})
}

// crashed opens a log whose process was killed.
func crashed(l *Log, cfg Config) (*Log, *Recovered, error) {
	_ = l.lock.Close()
	return Open(cfg, Deps{FS: vfs.OS()}, none)
}

// A snapshot that finds no room takes that of the older one, and the log that only this one needed.
func TestASnapshotTakesTheSpaceOfTheOlderOne(t *testing.T) {
	smalldisk.Run(t, 4<<20, func(dir string) {
		cfg := Config{Dir: filepath.Join(dir, "log"), SegmentBytes: 16 << 10, BallastBytes: 64 << 10}
		l, _, err := Open(cfg, Deps{FS: vfs.OS()}, none)
		must(t, err)
		content := bytes.Repeat([]byte("tree"), 256<<10) // 1 MiB
		for index := uint64(1); index <= 3; index++ {
			put(t, l, index, "entry")
			if index == 3 {
				stuff(t, filepath.Join(dir, "others"))
			}
			snapshot(t, l, index, 1, content)
		}
		put(t, l, 4, "entry")
		if kept := l.Snapshots(); len(kept) == 0 || kept[len(kept)-1].Index != 3 {
			t.Fatalf("kept %v", kept)
		}
		must(t, l.Close())
		read := 0
		_, r, err := Open(cfg, Deps{FS: vfs.OS()}, func(_ SnapshotMeta, from io.Reader) error {
			b, err := io.ReadAll(from)
			read = len(b)
			return err
		})
		must(t, err)
		if r.Snapshot.Index != 3 || read != len(content) || len(r.Entries) != 1 {
			t.Fatalf("snapshot %d of %d bytes and %d entries", r.Snapshot.Index, read, len(r.Entries))
		}
	})
}
