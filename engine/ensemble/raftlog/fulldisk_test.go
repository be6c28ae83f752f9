package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"cairn/platform/vfs"
	"cairn/platform/vfs/smalldisk"
)

// Whatever comes together, entries, snapshots, a device that others fill and empty, and a process
// that is killed: what was flushed is there, in its order, and what a start finds goes on.
func TestALogOnADeviceThatFillsAndEmpties(t *testing.T) {
	smalldisk.Run(t, 3<<20, func(dir string) {
		waited := 0
		for seed := range uint64(5) {
			waited += fillAndEmpty(t, filepath.Join(dir, fmt.Sprint(seed)), filepath.Join(dir, "others"), rand.New(rand.NewPCG(seed, 0)))
		}
		if waited == 0 {
			t.Error("the log always found room: the test shows nothing")
		}
	})
}

// fillAndEmpty plays one seed, and reports how often the log found no room.
func fillAndEmpty(t *testing.T, dir, others string, rng *rand.Rand) (waited int) {
	t.Helper()
	cfg := Config{Dir: dir, SegmentBytes: 8 << 10, BallastBytes: int64(rng.IntN(3)) * 64 << 10}
	data := func(index uint64) string {
		return string(bytes.Repeat([]byte(fmt.Sprint(index, " ")), 1+int(index*7919%900)))
	}
	tree := func(index uint64) []byte {
		return bytes.Repeat([]byte(fmt.Sprint(index, "!")), int(index*104729%50_000))
	}
	var l *Log
	last, flushed, hard := uint64(0), uint64(0), HardState{Term: 1}
	reopen := func() {
		var r *Recovered
		var err error
		at := uint64(0)
		l, r, err = Open(cfg, Deps{FS: vfs.OS()}, func(m SnapshotMeta, from io.Reader) error {
			b, err := io.ReadAll(from)
			if err == nil && !bytes.Equal(b, tree(m.Index)) {
				return fmt.Errorf("snapshot %d holds something else", m.Index)
			}
			at = m.Index
			return err
		})
		must(t, err)
		for _, e := range r.Entries {
			if at++; e.Index != at || string(e.Data) != data(at) {
				t.Fatalf("entry %d where %d is due", e.Index, at)
			}
		}
		if at < flushed || at > last || len(r.Fallbacks) > 0 {
			t.Fatalf("the log ends at entry %d: %d were flushed and %d written; damaged: %v", at, flushed, last, r.Fallbacks)
		}
		last, hard = at, r.HardState
		hard.Term = max(hard.Term, 1)
	}
	reopen()
	flush := func() {
		switch err := l.Flush(); {
		case err == nil:
			flushed = last
		case !errors.Is(err, ErrNoSpace):
			t.Fatal(err)
		default:
			waited++
		}
	}
	for range 200 {
		switch n := rng.IntN(100); {
		case n < 70:
			b := Batch{HardState: &hard}
			for range 1 + rng.IntN(4) {
				last++
				b.Entries = append(b.Entries, entry(last, 1, data(last)))
			}
			hard.Commit = flushed
			must(t, l.Append(b))
			flush()
		case n < 80 && flushed > 0:
			w, err := l.CreateSnapshot(SnapshotMeta{SnapshotID: SnapshotID{flushed, 1}, ConfState: ConfState{Voters: []uint64{1}}})
			if err == nil {
				if _, err = w.Write(tree(flushed)); err == nil {
					_, err = w.Commit()
				}
				w.Abort()
			}
			if err == nil {
				must(t, l.MarkSnapshot(SnapshotID{flushed, 1}))
				flush()
			} else if !errors.Is(err, vfs.ErrNoSpace) {
				t.Fatal(err)
			}
		case n < 86:
			stuff(t, others)
		case n < 94:
			_ = os.Remove(others)
		default:
			if rng.IntN(2) == 0 {
				must(t, l.Close())
			} else {
				_ = l.lock.Close() // killed
			}
			reopen()
		}
	}
	_ = os.Remove(others)
	must(t, l.Flush())
	flushed = last
	must(t, l.Close())
	reopen()
	must(t, l.Close())
	must(t, os.RemoveAll(dir))
	return waited
}
