package vfs

import (
	"log/slog"
	"math"
	"os"
	"testing"
)

func TestOnlyRecentKernelsReportSyncErrors(t *testing.T) {
	for release, want := range map[string]bool{"4.19.0-27": false, "5.15.84-v8+": false, "5.17.0": true, "6.1.0-rpi7": true, "": false} {
		if reportsSyncErrors(release) != want {
			t.Errorf("kernel %q: want %v", release, want)
		}
	}
}

func TestVolumeOfTheOperatingSystem(t *testing.T) {
	const foreignName = "/proc/meminfo"
	if v := OpenVolume(OS(), foreignName); v != nil || v.Ready(math.MaxInt64) {
		t.Error("procfs has a Volume")
	}
	if dirtyBytes() == math.MaxInt64 {
		t.Error("the dirty bytes are unknown")
	}
	own, err := OS().Open(t.TempDir()+"/file", Create)
	if err != nil {
		t.Fatal(err)
	}
	v := &Volume{file: own, native: true}
	defer v.Close()
	foreign, err := OS().Open(foreignName, ReadOnly)
	if err != nil {
		t.Fatal(err)
	}
	defer foreign.Close()
	if !v.Holds(own) || v.Holds(foreign) || v.Ready(-1) {
		t.Errorf("holds its file: %v, another one: %v; ready beyond its limit: %v", v.Holds(own), v.Holds(foreign), v.Ready(-1))
	}
}

// The files are in memory, because a sync of a disk would wait for the writes of other programs.
func TestOnlyTheFirstReadySyncsTheVolume(t *testing.T) {
	dir, err := os.MkdirTemp("/dev/shm", "volume")
	if err != nil {
		t.Skip(err)
	}
	defer os.RemoveAll(dir)
	fsys := WithRetries(t.Context(), OS(), slog.New(slog.DiscardHandler))
	file := open(t, fsys, dir+"/file", Create)
	proven, unproven := &Volume{file: file, native: true}, &Volume{file: file, native: true}
	if !proven.Ready(math.MaxInt64) {
		t.Fatal(proven.err)
	}
	must(t, proven.Sync())
	must(t, file.Close()) // all further syncs fail
	if !proven.Ready(math.MaxInt64) || proven.Sync() == nil || unproven.Ready(math.MaxInt64) {
		t.Errorf("the errors are %v and %v", proven.err, unproven.err)
	}
	unproven.file = open(t, fsys, dir+"/file", Create)
	if unproven.Ready(math.MaxInt64) {
		t.Error("a failed first sync was retried")
	}
}
