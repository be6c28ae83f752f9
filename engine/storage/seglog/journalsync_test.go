package seglog

import (
	"testing"

	"cairn/platform/vfs"
)

// duringSync calls a function in the middle of each sync of a segment.
type duringSync struct {
	vfs.FS
	call *func()
}

type duringSyncFile struct {
	vfs.File
	call *func()
}

func (fs duringSync) Open(name string, mode vfs.Mode) (vfs.File, error) {
	f, err := fs.FS.Open(name, mode)
	if err == nil && hasSuffix(name, suffixLog) {
		f = duringSyncFile{f, fs.call}
	}
	return f, err
}

func (f duringSyncFile) Sync() error {
	err := f.File.Sync()
	(*f.call)()
	return err
}

func TestAppendsAreJournaledWhileTheirSegmentIsSynced(t *testing.T) {
	mem, call := vfs.NewMem(), func() {}
	r, logs := journaling(t, duringSync{mem, &call}, 1)
	l := logs[0]
	r.produce(l)
	call = func() { r.produce(l) }
	if err := l.journal.syncTo(2); err != nil {
		t.Fatal(err)
	}
	call = func() {}
	if stats := r.dir.Journal.Stats(); stats.Commits != 2 || l.journal.synced != 2 {
		t.Errorf("%+v, synced up to %d; want two commits, of which the sync covers the first", stats, l.journal.synced)
	}
	r.sched.RunFor(2 * journalAgeMax) // retires the journal
	if end := endAfterRestart(t, mem.CrashStrict()); end != 3 {
		t.Errorf("the log ends at %d, want 3", end)
	}
}
