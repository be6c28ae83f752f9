package membership

import (
	"path"
	"testing"

	"cairn/engine/ensemble/raftlog"
	"cairn/platform/vfs"
	"cairn/platform/vfs/disktest"
)

func TestDiskSteps(t *testing.T) {
	with := func(dirs ...string) func(vfs.FS) func() error {
		return func(fs vfs.FS) func() error {
			for _, dir := range dirs {
				fs.MkdirAll("/ensemble/" + dir)
			}
			return func() error { return Directory{FS: fs, Path: "/ensemble"}.setAside("/ensemble/aside") }
		}
	}
	disktest.Run(t, disktest.Operations{"set-aside": with("wal", "snap", "aside/wal"), "set-aside-again": with("snap", "aside/wal")})
}

func TestDiscardNeedsALogAndRemembersItsEnsemble(t *testing.T) {
	d := &start(t).disk
	d.Ensemble, d.Corrupt = "e", true
	if d.Discard() == nil {
		t.Error("a node without a log discards it")
	}
	d.in.FS.MkdirAll(path.Join(d.in.Path, raftlog.Directories[0]))
	if err := d.Discard(); err != nil || d.Rejoin == "" || d.Left != "e" || d.Corrupt {
		t.Errorf("%+v: %v", d, err)
	}
}

func TestDiscardReportsTheWritesThatARecoveryLost(t *testing.T) {
	for committed, lost := range map[uint64]bool{7: false, 8: true} {
		d := &start(t).disk
		d.in.FS.MkdirAll(path.Join(d.in.Path, raftlog.Directories[0]))
		d.Fence = Fence{By: 2, Split: true, End: 7, Committed: committed}
		if err := d.Discard(); err != nil {
			t.Fatal(err)
		}
		next, err := ReadDisk(d.in)
		if err != nil || (len(next.Incidents) == 1) != lost || (lost && next.Incidents[0].First != 8) {
			t.Errorf("committed %d: incidents %+v: %v", committed, next.Incidents, err)
		}
	}
}
