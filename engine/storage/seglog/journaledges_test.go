package seglog

import (
	"errors"
	"io/fs"
	"testing"
	"time"

	"cairn/engine/storage/journal"
	"cairn/platform/vfs"
)

func TestDeletingMetaPropertiesKeepsALiveJournal(t *testing.T) {
	mem := vfs.NewMem()
	r, logs := journaling(t, mem, 1)
	r.produce(logs...)
	image := mem.CrashStrict()
	if err := image.Remove("/data/" + nameMeta); err != nil {
		t.Fatal(err)
	}
	if end := endAfterRestart(t, image); end != 2 {
		t.Errorf("the log ends at %d, want 2", end)
	}
}

// A file that is still open keeps its disk space when it is unlinked.
func TestRetentionClosesAJournaledSegment(t *testing.T) {
	r, logs := journaling(t, vfs.NewMem(), 1)
	r.produce(logs...)
	if removed, err := logs[0].TrimTo(r.clk.Now(), 2, 2); err != nil || removed.Segments != 1 {
		t.Fatalf("%+v, %v", removed, err)
	}
	r.sched.RunFor(time.Second)
	if n := r.dir.files.Stats().FilesInUse; n != 0 {
		t.Errorf("%d files are still in use", n)
	}
}

func TestBothJournalFilesShareTheLimitOnOpenFiles(t *testing.T) {
	const filesMax = 16
	r, _ := journaling(t, vfs.NewMem(), 0, withJournal(512), func(c *DirConfig, _ *Deps, _ *rig) { c.Limits.OpenFilesMax = filesMax })
	j := &r.dir.Journal
	for i := range 2 * journaledLogsPerOpenFile * filesMax {
		if i == journaledLogsPerOpenFile*filesMax {
			j.files.Switch() // without a journal checkpoint, as on a device that is too slow for it
			j.current, j.previous = j.previous, j.current
		}
		l, err := r.dir.Create(TopicPartition{"orders", int32(i)}, ID{1}, r.cfg)
		if err != nil {
			t.Fatal(err)
		}
		r.produce(l)
		r.produce(l)
		if err := l.Rest(); err != nil {
			t.Fatal(err)
		}
	}
	if n := r.dir.files.Stats().FilesInUse; n != journaledLogsPerOpenFile*filesMax {
		t.Errorf("%d files are in use, want %d", n, journaledLogsPerOpenFile*filesMax)
	}
}

// The committer may be closed while a commit runs, and then never learns what did not fit.
func TestCloseCompletesTheRequestsThatACommitHasLeft(t *testing.T) {
	r, logs := journaling(t, vfs.NewMem(), 20, withJournal(4))
	var requests []flushRequest
	completed := 0
	for _, l := range logs {
		if _, err := l.Append(r.clk.Now(), makeBatch(1, 1, 1, 500, 1, 0)); err != nil {
			t.Fatal(err)
		}
		l.journal.queued.Store(true)
		requests = append(requests, flushRequest{l, func(int64, error) { completed++ }})
	}
	left := r.dir.Journal.commit(requests, false).left
	if err := r.dir.Journal.close(); err != nil || len(left) == 0 || completed != len(logs) {
		t.Fatalf("%d requests were left, and %d of %d completed: %v", len(left), completed, len(logs), err)
	}
	if refuse(left); completed != len(logs) {
		t.Errorf("%d requests completed twice", completed-len(logs))
	}
}

// The process is killed after it has written the new header of the older file, and before the sync.
func TestReplayMakesAnInterruptedRetirementDurable(t *testing.T) {
	mem := vfs.NewMem()
	plan := vfs.NewPlan()
	r, logs := journaling(t, vfs.WithErrors(mem, plan), 1)
	r.produce(logs...)
	j := &r.dir.Journal
	j.switchFiles()
	if err := logs[0].Truncate(1); err != nil { // the revoke goes to the newer file
		t.Fatal(err)
	}
	r.mustFlush(logs[0])
	plan.Arm(vfs.Fault{Ops: vfs.OpSync, Name: journal.Name + "0"})
	if err := j.files.Retire(); err == nil {
		t.Fatal("the sync did not fail")
	}
	if err := r.dir.lock.Close(); err != nil {
		t.Fatal(err)
	}
	var images []*vfs.Mem
	mem.OnSync(func(int, string) { images = append(images, mem.CrashStrict()) })
	restartOn(t, mem, 2)
	for i, image := range images {
		if end := endAfterRestart(t, image); end != 1 {
			t.Fatalf("after a power failure at sync %d, the log ends at %d, want 1", i+1, end)
		}
	}
}

// The sector that holds only a batch's base offset was never written, but the next sector was.
func TestATornBaseOffsetIsNoCorruption(t *testing.T) {
	repairs := func(c *DirConfig, _ *Deps, _ *rig) { c.OnCorrupt = func(TopicPartition, *CorruptionError) {} }
	for records, torn := range map[int]bool{3: true, 1: false} { // from offset 1 to 0 may be a flipped bit
		mem := vfs.NewMem()
		r := mustRig(t, mem)
		r.cfg = DefaultConfig()
		l := r.create()
		var first []byte
		for size := 8; len(first)%sectorBytes != sectorBytes-8; size++ {
			first = makeBatch(0, 1, records, size, 1, 0)
		}
		for _, b := range [][]byte{first, makeBatch(int64(records), 1, 1, 100, 1, 0)} {
			if _, err := l.Append(r.clk.Now(), b); err != nil {
				t.Fatal(err)
			}
		}
		editFile(t, mem, segment0+suffixLog, int64(len(first)), func(b []byte) { clear(b[:8]) })
		again, err := newRig(t, mem.CrashAll(), 2, repairs)
		if err != nil {
			t.Fatal(err)
		}
		l, err = again.dir.Open(testTP, r.cfg)
		if torn && (err != nil || l.View().EndOffset() != int64(records)) || !torn && !errors.Is(err, ErrCorrupt) {
			t.Errorf("base offset %d: Open returned %v", records, err)
		}
	}
}

// deniedJournal refuses to open the second journal file until that file has been removed.
type deniedJournal struct {
	vfs.FS
	removed, always bool
}

func (d *deniedJournal) Open(name string, mode vfs.Mode) (vfs.File, error) {
	if name == "/data/"+journal.Name+"1" && (!d.removed || d.always) {
		return nil, fs.ErrPermission
	}
	return d.FS.Open(name, mode)
}

func (d *deniedJournal) Remove(name string) error {
	d.removed = d.removed || name == "/data/"+journal.Name+"1"
	return d.FS.Remove(name)
}

func TestAnEmptyJournalThatIsNotWritableIsReplacedOnce(t *testing.T) {
	for _, always := range []bool{false, true} {
		r, err := newRig(t, &deniedJournal{FS: vfs.NewMem(), always: always}, 1)
		if err != nil {
			t.Fatal(err)
		}
		j := &r.dir.Journal
		j.cfg.FileBytes = journalBlocksLeast * journal.BlockBytes
		started := false
		for step := 0; step < 20 && !started && err == nil; step++ {
			started, err = j.start()
		}
		if failed := r.dir.Failed() != nil; started == always || failed != always {
			t.Errorf("new files are denied too: %v; started: %v; error: %v", always, started, err)
		}
	}
}
