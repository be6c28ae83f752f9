package seglog

import (
	"strings"
	"testing"

	"cairn/platform/vfs"
)

// A checkpoint of all logs takes long. A start that one of its own has made durable meanwhile stays
// durable.
func TestAStartIsNotTakenBackByASlowerCheckpoint(t *testing.T) {
	mem := vfs.NewMem()
	r := mustRig(t, mem)
	l := r.create()
	other, err := r.dir.Create(TopicPartition{"other", 0}, ID{4}, r.cfg)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range []*Log{l, other} {
		r.fill(x, 10, 50)
		r.mustFlush(x)
	}
	reported := false
	mem.OnSync(func(_ int, name string) {
		if reported || !strings.Contains(name, other.path) {
			return // this log's turn comes after the first one's
		}
		reported = true
		l.raiseStart(5)
		if err := r.dir.jobs[scopeStarts].Flush(); err != nil {
			t.Error(err)
		}
		if start, _ := r.dir.pointsOf(testTP); start != 5 {
			t.Errorf("start %d is durable, want 5", start)
		}
	})
	if err := r.dir.jobs[scopeAll].Flush(); err != nil {
		t.Fatal(err)
	}
	mem.OnSync(nil)
	if !reported {
		t.Fatal("nothing of the other log was synced: the test shows nothing")
	}
	r = restartOn(t, mem.CrashStrict(), 2)
	if l = r.open(); l.View().StartOffset() != 5 {
		t.Fatalf("after a power cut the log starts at %d: deleted records are back", l.View().StartOffset())
	}
}

// A log may be cut before its first flush. A checkpoint then says something of it, which does not
// mean that its names are durable.
func TestALogThatWasCutBeforeItsFirstFlushIsDurableAfterAKill(t *testing.T) {
	mem := vfs.NewMem()
	r := mustRig(t, mem)
	l := r.create()
	r.fill(l, 5, 50)
	if err := l.Truncate(3); err != nil {
		t.Fatal(err)
	}
	r = r.kill(2)
	l = r.open()
	r.fill(l, 2, 50)
	r.mustFlush(l)
	end := l.View().EndOffset()
	r = restartOn(t, mem.CrashStrict(), 3)
	if l, err := r.dir.Open(testTP, r.cfg); err != nil || l.View().EndOffset() != end {
		t.Fatalf("flushed up to offset %d, and after a power cut: %v", end, err)
	}
}

// What is read after a kill outlives a power cut.
func TestRecordsFoundAfterAKillAreDurable(t *testing.T) {
	mem := vfs.NewMem()
	r := mustRig(t, mem)
	r.fill(r.create(), 5, 50)
	r = r.kill(2)
	if end := r.open().FlushedEnd(); end != 5 {
		t.Fatalf("flushed up to offset %d", end)
	}
	r = restartOn(t, mem.CrashStrict(), 3)
	if l, err := r.dir.Open(testTP, r.cfg); err != nil || l.View().EndOffset() != 5 {
		t.Fatalf("5 records were there, and after a power cut: %v", err)
	}
}

// fullForNew has no room for one of the files that are made.
type fullForNew struct {
	vfs.FS
	nth int // counts down
}

func (f *fullForNew) Open(name string, mode vfs.Mode) (vfs.File, error) {
	if mode == vfs.Create || mode == vfs.CreateNew {
		if _, err := f.Stat(name); err != nil {
			if f.nth--; f.nth == 0 {
				return nil, vfs.ErrNoSpace
			}
		}
	}
	return f.FS.Open(name, mode)
}

// A follower whose device is full may have to cut its log. A file system that journals gives freed
// blocks out late: what the ballast holds is for this, and the directory does not end.
func TestACutFindsSpaceOnAFullDevice(t *testing.T) {
	for name, cut := range map[string]func(*Log) error{
		"inside a segment": func(l *Log) error { return l.Truncate(5) },
		"all of a segment": func(l *Log) error { return l.Truncate(l.View().segs[1].base) },
		"everything":       func(l *Log) error { return l.Truncate(0) },
		"anew":             func(l *Log) error { return l.TruncateFullyAndStartAt(50) },
	} {
		for _, isNew := range []bool{true, false} {
			for nth := 1; cutWithoutSpace(t, name, cut, isNew, nth); nth++ {
			}
		}
	}
}

// cutWithoutSpace cuts a log where the nth step finds no room: one that makes a file, or another.
// It reports whether there was such a step.
func cutWithoutSpace(t *testing.T, name string, cut func(*Log) error, isNew bool, nth int) bool {
	t.Helper()
	mem, plan := vfs.NewMem(), vfs.NewPlan()
	mem.SetCapacity(1, 64<<20)
	files := &fullForNew{FS: vfs.WithErrors(mem, plan)}
	r := withReserve(t, files, 1)
	l := r.create()
	r.fill(l, 20, 200)
	r.mustFlush(l)
	if err := r.checkpoint(); err != nil {
		t.Fatal(err)
	}
	if isNew {
		files.nth = nth
	} else {
		plan.Arm(vfs.Fault{Ops: vfs.OpWrite | vfs.OpRename | vfs.OpRemove | vfs.OpTruncate, Nth: nth, Err: vfs.ErrNoSpace, WritePrefix: -1})
	}
	if err := cut(l); err != nil {
		t.Fatalf("%s, new file %v, without room at step %d: %v", name, isNew, nth, err)
	}
	injected := plan.Injected() > 0 || isNew && files.nth <= 0
	plan.Disarm()
	r.fill(l, 2, 200)
	r.mustFlush(l)
	want := readAll(t, l.View())
	r = restartOn(t, mem.CrashStrict(), 2)
	if got := readAll(t, r.open().View()); len(got) != len(want) {
		t.Fatalf("%s, new file %v, without room at step %d: %d batches after a power cut, want %d", name, isNew, nth, len(got), len(want))
	}
	return injected
}
