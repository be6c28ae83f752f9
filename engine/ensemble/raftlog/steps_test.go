package raftlog

import (
	"errors"
	"path"
	"slices"
	"strings"
	"testing"

	"cairn/platform/vfs"
	"cairn/platform/vfs/disktest"
)

// segmentOf returns a segment whose records are entries with their sequence numbers as indexes.
func segmentOf(first, count uint64) (segment []byte) {
	var records frames
	for i := range count {
		records.addEntries([]Entry{entry(first+i, 1, "x")})
	}
	records.each(first, func(length, frame []byte) { segment = slices.Concat(segment, length, frame) })
	return segment
}

// stepsLog opens a log with the entries 1 to 4, each in its own segment, and with the given snapshots.
func stepsLog(t *testing.T, fs vfs.FS, snapshots ...uint64) *Log {
	l, _, err := Open(Config{Dir: tempDir(t), SegmentBytes: 400}, Deps{FS: fs}, none)
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	for index := range uint64(4) {
		put(t, l, index+1, strings.Repeat("x", 400))
	}
	for _, index := range snapshots {
		must(t, commitSnapshot(l, index))
	}
	return l
}

func commitSnapshot(l *Log, index uint64) error {
	w, err := l.CreateSnapshot(SnapshotMeta{SnapshotID: SnapshotID{index, 1}})
	if err == nil {
		_, err = w.Commit()
	}
	return err
}

func TestDiskSteps(t *testing.T) {
	on := func(operation func(*Log) error, snapshots ...uint64) func(vfs.FS) func() error {
		return func(fs vfs.FS) func() error {
			l := stepsLog(t, fs, snapshots...)
			return func() error { return operation(l) }
		}
	}
	flush := func(l *Log, size int) error {
		return errors.Join(l.Append(Batch{Entries: []Entry{entry(5, 1, strings.Repeat("x", size))}}), l.Flush(), l.Flush())
	}
	mark := func(l *Log) error { return errors.Join(l.MarkSnapshot(SnapshotID{3, 1}), l.Flush()) }
	interrupted := func(suffix string) func(vfs.FS) func() error {
		return func(fs vfs.FS) func() error {
			dir := stepsLog(t, fs).walDir
			must(t, vfs.WriteFile(fs, path.Join(dir, segmentName(3)+suffix), segmentOf(3, 1)))
			return func() error { return tidy(fs, dir, false) }
		}
	}
	disktest.RunOn(t, vfs.OS, disktest.Operations{
		"flush":              on(func(l *Log) error { return flush(l, 1) }),
		"flush-new-segment":  on(func(l *Log) error { return flush(l, 400) }),
		"snapshot":           on(func(l *Log) error { return commitSnapshot(l, 3) }, 1, 2),
		"mark-only-snapshot": on(mark, 3),
		"mark-snapshot":      on(mark, 2, 3),
		"distrust":           on((*Log).Distrust),
		"trust": func(fs vfs.FS) func() error {
			l := stepsLog(t, fs, 1, 2)
			must(t, errors.Join(l.Trust(2), commitSnapshot(l, 3), l.Distrust()))
			return func() error { return l.Trust(2) }
		},
		"rewrite": on(func(l *Log) error {
			var result error
			l.Rewrite(SnapshotID{4, 1}, nil, func(err error) { result = err })
			_ = l.Flush()
			return result
		}, 4),
		"truncate-tail": on(func(l *Log) error { return truncateTail(l.deps.FS, l.walDir, &segment{first: 4}) }),
		"tidy-only-start": func(fs vfs.FS) func() error {
			dir := path.Join(tempDir(t), "wal")
			must(t, errors.Join(fs.MkdirAll(dir), vfs.WriteFile(fs, path.Join(dir, segmentName(3)+startSuffix), segmentOf(3, 1))))
			return func() error { return tidy(fs, dir, false) }
		},
		"tidy-nothing":   interrupted(""),
		"tidy-temporary": interrupted(tempSuffix),
		"tidy-start":     interrupted(startSuffix),
		"tidy-end":       interrupted(endSuffix),
	})
}
