package seglog

import (
	"errors"
	"math/rand/v2"
	"testing"

	"cairn/engine/storage/journal"
	"cairn/platform/vfs"
)

func replayOffline(fs vfs.FS) (bool, error) {
	return ReplayJournal(DirConfig{Path: "/data", Limits: testLimits()}, Deps{FS: fs, Random: rand.NewChaCha8([32]byte{9})})
}

// journaledThrice returns a disk whose one log has a synced batch and three journaled ones.
func journaledThrice(t *testing.T) *vfs.Mem {
	mem := vfs.NewMem()
	r, logs := journaling(t, mem, 1)
	for range 3 {
		r.produce(logs...)
	}
	return mem
}

func TestOfflineReplay(t *testing.T) {
	mem := journaledThrice(t)
	if _, err := replayOffline(mem); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("beside a running node: %v, want ErrLocked", err)
	}
	for name, damage := range map[string]func(vfs.FS){
		"intact":                  func(vfs.FS) {},
		"corrupt meta.properties": func(fs vfs.FS) { editFile(t, fs, "/data/"+nameMeta, 0, func(b []byte) { clear(b) }) },
	} {
		image := mem.CrashStrict()
		damage(image)
		if live, err := JournalLive(image, "/data"); !live || err != nil {
			t.Errorf("%s: JournalLive = %v, %v after a crash", name, live, err)
		}
		for _, want := range []bool{true, false} {
			if replayed, err := replayOffline(image); replayed != want || err != nil {
				t.Fatalf("%s: ReplayJournal = %v, %v, want %v", name, replayed, err, want)
			}
		}
		image = image.CrashStrict()
		if isMarked(t, image) {
			t.Errorf("%s: meta.properties still keeps older releases out", name)
		}
		if r := restartOn(t, image, 2); r.dir.WasClean() || r.open().View().EndOffset() != 4 {
			t.Errorf("%s: the next start skips recovery, or lacks records", name)
		}
	}
}

func TestOfflineReplayLeavesALossToTheNode(t *testing.T) {
	image := journaledThrice(t).CrashStrict()
	editFile(t, image, "/data/"+journal.Name+"0", 2*journal.BlockBytes+40, func(b []byte) { clear(b) })
	if _, err := replayOffline(image); !errors.Is(err, ErrCorrupt) || !isMarked(t, image) {
		t.Errorf("ReplayJournal returned %v, want ErrCorrupt and a live journal", err)
	}
	if restartOn(t, image, 2).dir.Journal.Loss() == nil {
		t.Error("the node does not learn of the loss")
	}
}

func TestOfflineReplayCreatesNothing(t *testing.T) {
	mem := vfs.NewMem()
	if replayed, err := replayOffline(mem); replayed || err != nil {
		t.Errorf("ReplayJournal = %v, %v without a directory", replayed, err)
	}
	if _, err := mem.Stat("/data"); err == nil {
		t.Error("the directory was created")
	}
}
