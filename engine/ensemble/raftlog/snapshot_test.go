package raftlog

import (
	"errors"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"cairn/platform/vfs"
)

func TestNewestIntactSnapshotsAreRetained(t *testing.T) {
	for _, c := range []struct {
		corrupt                []uint64 // of the snapshots 2 and 4
		added                  uint64
		retained, stillCorrupt []uint64
	}{
		{nil, 5, []uint64{5, 4}, nil},
		{nil, 3, []uint64{4, 3}, nil},
		{nil, 1, []uint64{4, 2}, nil},
		{[]uint64{4}, 5, []uint64{5, 2}, nil},
		{[]uint64{4}, 4, []uint64{4, 2}, nil},
		{[]uint64{4}, 3, []uint64{4, 3}, []uint64{4}},
		{[]uint64{1}, 5, []uint64{5, 4}, nil}, // its file is gone
	} {
		l := stepsLog(t, vfs.OS(), 2, 4)
		l.corrupt = slices.Clone(c.corrupt)
		must(t, commitSnapshot(l, c.added))
		if files, _ := l.snapshotFiles(); !slices.Equal(files, c.retained) || !slices.Equal(l.corrupt, c.stillCorrupt) {
			t.Errorf("%+v: the files are %v, and %v are corrupt", c, files, l.corrupt)
		}
	}
}

func TestTrustKeepsOneSnapshotEvenIfAnotherIsMissing(t *testing.T) {
	l := stepsLog(t, vfs.OS(), 2, 4)
	must(t, errors.Join(os.Remove(path.Join(l.snapDir, snapshotName(4))), l.Trust(2)))
	if got := l.Snapshots(); !slices.Equal(got, []SnapshotID{{2, 1}}) {
		t.Error(got)
	}
}

func TestClosedLogLeavesItsSnapshotsAlone(t *testing.T) {
	l := stepsLog(t, vfs.OS(), 2)
	must(t, l.Close())
	for i, err := range []error{l.Distrust(), l.Trust(4), l.admit("", SnapshotID{4, 1}), l.MarkSnapshot(SnapshotID{2, 1})} {
		if !errors.Is(err, ErrClosed) {
			t.Errorf("call %d: %v", i, err)
		}
	}
}

func TestSegmentOfTheLastMarkerIsKept(t *testing.T) {
	for marker, first := range map[uint64]uint64{0: 1, 2: 2, 3: 3, 9: 5} {
		l := stepsLog(t, vfs.OS())
		l.markSeq = marker
		if err := l.dropSegments(9); err != nil || l.segments[0].first != first {
			t.Errorf("a marker in record %d leaves %+v: %v", marker, l.segments, err)
		}
	}
}

func TestNearlyFullDiskKeepsOneSnapshotAndNoCoveredSegment(t *testing.T) {
	full := vfs.NewPlan(vfs.Fault{Ops: vfs.OpMutate, Name: "ballast", Sticky: true, Err: vfs.ErrNoSpace})
	l, _, err := Open(Config{Dir: tempDir(t), SegmentBytes: 400, BallastBytes: 1 << 16}, Deps{FS: vfs.WithErrors(vfs.OS(), full)}, none)
	must(t, err)
	defer l.Close()
	for index := range uint64(3) {
		put(t, l, index+1, strings.Repeat("x", 400))
	}
	snapshot(t, l, 1, 1, nil)
	snapshot(t, l, 2, 1, nil)
	if !slices.Equal(l.Snapshots(), []SnapshotID{{2, 1}}) || l.segments[0].indexMax != 3 {
		t.Errorf("snapshots %v, segments %+v", l.Snapshots(), l.segments)
	}
}
