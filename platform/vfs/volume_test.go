package vfs

import (
	"log/slog"
	"math"
	"syscall"
	"testing"
)

func TestVolumeNeverRetriesAFailedSync(t *testing.T) {
	mem, plan := NewMem(), NewPlan()
	fsys := WithRetries(t.Context(), WithErrors(mem, plan), slog.New(slog.DiscardHandler))
	f := open(t, fsys, "/file", Create)
	v := OpenVolume(fsys, "/file")
	defer v.Close()
	put(t, f, "old", 0)
	if !v.Ready(-1) {
		t.Fatal("a volume in memory is not ready")
	}
	must(t, v.Sync())

	put(t, f, "new", 0)
	plan.Arm(Fault{Ops: OpSync})
	wantErr(t, v.Sync(), syscall.EIO)
	wantErr(t, v.Sync(), syscall.EIO)
	if v.Ready(math.MaxInt64) || Recoverable(fsys, ErrNoSpace) {
		t.Error("the failed sync was forgotten")
	}
	wantContent(t, mem.CrashStrict(), "/file", "old")
}

func TestVolumeReportsAPowerCut(t *testing.T) {
	mem := NewMem()
	open(t, mem, "/file", Create)
	mem.CrashAtSync(1)
	wantErr(t, OpenVolume(mem, "/file").Sync(), ErrCrashed)
}

func TestVolumeHoldsOnlyFilesOfItsDevice(t *testing.T) {
	mem := NewMem()
	mem.SetDevice("/other", 2)
	must(t, mem.MkdirAll("/other"))
	own := open(t, mem, "/file", Create)
	v := OpenVolume(mem, "/file")
	if !v.Holds(own) || v.Holds(open(t, mem, "/other/file", Create)) || v.Holds(open(t, OS(), t.TempDir()+"/file", Create)) {
		t.Error("the volume must hold only the first file")
	}
}
