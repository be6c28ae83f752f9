package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"cairn/engine/storage/journal"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// withJournal gives the directory a journal of so many blocks per file, and starts it at once.
func withJournal(blocks int64) rigOption {
	return func(c *DirConfig, deps *Deps, r *rig) {
		c.Limits.JournalBytes, c.Limits.JournalEntryBytesMax = blocks*journal.BlockBytes, 700
		deps.Runtime, r.startJournal = r.sched, true
	}
}

// journaling returns a directory with n logs that each have one synced batch.
func journaling(t *testing.T, fs vfs.FS, n int, options ...rigOption) (*rig, []*Log) {
	t.Helper()
	r, err := newRig(t, fs, 1, append([]rigOption{withJournal(64)}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	r.cfg = DefaultConfig()
	r.cfg.PreallocateStep = 0
	var logs []*Log
	for i := range n {
		l, err := r.dir.Create(TopicPartition{"orders", int32(i)}, ID{1}, r.cfg)
		if err != nil {
			t.Fatal(err)
		}
		logs = append(logs, l)
	}
	r.produce(logs...)
	return r, logs
}

// produce appends a small batch to each log, and waits until all are durable.
func (r *rig) produce(logs ...*Log) {
	r.t.Helper()
	left := len(logs)
	for _, l := range logs {
		end := l.View().EndOffset()
		if _, err := l.Append(r.clk.Now(), makeBatch(end, 1, 1, 100, 1, int(end)*5)); err != nil {
			r.t.Fatal(err)
		}
		l.Flush(false, func(flushed int64, err error) {
			if left--; err != nil || flushed != end+1 {
				r.t.Errorf("flushed to %d of %d: %v", flushed, end+1, err)
			}
		})
	}
	if !r.sched.RunUntil(time.Minute, func() bool { return left == 0 }) {
		r.t.Fatal("a flush did not complete")
	}
}

func isMarked(t *testing.T, fs vfs.FS) bool {
	t.Helper()
	b, err := readFile(fs, "/data/"+nameMeta, metaSizeMax)
	if err != nil {
		t.Fatal(err)
	}
	return !strings.Contains(string(b), "\nversion=1\n")
}

func editFile(t *testing.T, fs vfs.FS, name string, at int64, edit func([]byte)) {
	t.Helper()
	f, err := fs.Open(name, vfs.ReadWrite)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 100)
	_, _ = f.ReadAt(b, at)
	edit(b)
	if _, err := f.WriteAt(b, at); err != nil || f.Sync() != nil {
		t.Fatal(err)
	}
}

func endAfterRestart(t *testing.T, image *vfs.Mem) int64 {
	t.Helper()
	r := restartOn(t, image, 2)
	return r.open().View().EndOffset()
}

func TestManyLogsShareOneSync(t *testing.T) {
	mem := vfs.NewMem()
	r, logs := journaling(t, mem, 50, func(c *DirConfig, _ *Deps, _ *rig) { c.Limits.DirtyBytesMax = 1 << 20 })
	before := mem.Syncs()
	r.produce(logs...)
	if syncs, stats := mem.Syncs()-before, r.dir.Journal.Stats(); syncs != 1 || stats.Entries != 50 || stats.Written != 3*journal.BlockBytes {
		t.Errorf("%d syncs, %+v; want one commit of 50 entries in three blocks", syncs, stats)
	}
	if err := r.checkpoint(); err != nil {
		t.Fatal(err)
	}
	if _, point := r.dir.pointsOf(testTP); point != 1 {
		t.Errorf("the recovery point is %d, but the segment is synced only up to 1", point)
	}
	if end := endAfterRestart(t, mem.CrashStrict()); end != 2 {
		t.Errorf("the log ends at %d after a power failure, want 2", end)
	}
}

func TestOlderReleasesAreKeptOutOnlyWhileTheJournalIsLive(t *testing.T) {
	mem := vfs.NewMem()
	r, logs := journaling(t, mem, 2)
	r.produce(logs...)
	crashed := mem.CrashStrict()
	if !isMarked(t, crashed) {
		t.Error("meta.properties has version 1 beside a live journal")
	}
	if restartOn(t, crashed, 2); isMarked(t, crashed.CrashStrict()) {
		t.Error("the replay did not restore version 1")
	}
	logs[1].Abandon()
	r.stop(logs[0])
	stopped := mem.CrashStrict()
	if isMarked(t, stopped) {
		t.Error("the stop did not restore version 1")
	}
	for i := range 2 {
		if err := stopped.Remove(fmt.Sprint("/data/", journal.Name, i)); err != nil {
			t.Fatal(err)
		}
	}
	r = restartOn(t, stopped, 2)
	for _, old := range logs {
		if l, err := r.dir.Open(old.tp, r.cfg); err != nil || l.View().EndOffset() != 2 {
			t.Errorf("%v is incomplete without the journal: %v", old.tp, err)
		}
	}
}

func TestJournalStartsWhenNeededAndAllowed(t *testing.T) {
	mem, allowed := vfs.NewMem(), false
	// The first flush of each new log is direct, but counts towards starting the journal.
	r, logs := journaling(t, mem, missesBeforeJournal, func(c *DirConfig, _ *Deps, r *rig) {
		c.JournalAllowed, r.startJournal = func() bool { return allowed }, false
	})
	logs = logs[:1]
	r.sched.RunFor(time.Minute)
	if _, err := mem.Stat("/data/" + journal.Name + "0"); err == nil || isMarked(t, mem) {
		t.Fatal("the journal was started although it is not allowed")
	}
	allowed = true
	r.sched.RunFor(time.Minute)
	if r.produce(logs...); r.dir.Journal.Stats().Commits != 1 {
		t.Errorf("%+v, want one commit", r.dir.Journal.Stats())
	}
}

func TestCommitInterval(t *testing.T) {
	r, logs := journaling(t, vfs.NewMem(), 1, func(c *DirConfig, _ *Deps, _ *rig) { c.Limits.JournalEntryBytesMax = 32 << 10 })
	r.dir.Journal.SetCommitInterval(500 * time.Millisecond)
	r.produce(logs...)
	began := r.clk.Now().Mono
	if r.produce(logs...); r.clk.Now().Mono-began < 490*time.Millisecond {
		t.Errorf("two commits were %v apart", r.clk.Now().Mono-began)
	}
	// A producer that has sent a lot in the meantime does not wait for the interval.
	l, flushed := logs[0], false
	began = r.clk.Now().Mono
	for _, size := range []int{100, 40 << 10} {
		if _, err := l.Append(r.clk.Now(), makeBatch(l.View().EndOffset(), 1, 1, size, 1, 0)); err != nil {
			t.Fatal(err)
		}
		if size == 100 {
			l.Flush(false, func(int64, error) { flushed = true })
			r.sched.RunFor(10 * time.Millisecond)
		}
	}
	if !r.sched.RunUntil(time.Second, func() bool { return flushed }) || r.clk.Now().Mono-began > 50*time.Millisecond {
		t.Errorf("a large append waited %v", r.clk.Now().Mono-began)
	}
}

func TestAnIdleDirectoryLeavesTheJournal(t *testing.T) {
	mem := vfs.NewMem()
	r, logs := journaling(t, mem, 1)
	r.produce(logs...)
	r.sched.RunFor(journalAgeMax + time.Minute)
	if _, point := r.dir.pointsOf(testTP); point != 2 || r.dir.Journal.hasEntries(testTP) {
		t.Errorf("the recovery point is %d, want 2 and an empty journal", point)
	}
	before := mem.Syncs()
	if r.sched.RunFor(24 * time.Hour); mem.Syncs() != before {
		t.Errorf("%d syncs in an idle day", mem.Syncs()-before)
	}
}

func TestCorruptJournalAfterAPowerFailure(t *testing.T) {
	mem := vfs.NewMem()
	r, logs := journaling(t, mem, 1)
	for range 3 {
		r.produce(logs...)
	}
	name, second := "/data/"+journal.Name+"0", int64(2*journal.BlockBytes+40)

	image := mem.CrashStrict()
	editFile(t, image, name, second, func(b []byte) { b[50] ^= 4 })
	again := restartOn(t, image, 2)
	if found, err := again.dir.Integrity.VerifyFiles(); len(found) != 1 || err != nil || again.open().View().EndOffset() != 4 {
		t.Errorf("a flipped bit was not corrected and reported: %v, %v", found, err)
	}

	image = mem.CrashStrict()
	editFile(t, image, name, second, func(b []byte) { clear(b) })
	again = restartOn(t, image, 2)
	if _, err := again.dir.Open(testTP, again.cfg); !errors.Is(err, ErrCorrupt) || again.dir.Journal.Loss() == nil {
		t.Errorf("Open returned %v and the loss is %v; the log has a gap", err, again.dir.Journal.Loss())
	}

	image = mem.CrashAll() // only the process died, so the segment is complete
	editFile(t, image, name, second, func(b []byte) { clear(b) })
	if end := endAfterRestart(t, image); end != 4 {
		t.Errorf("the log ends at %d, want 4", end)
	}
}

func TestLostRevokesDoNotBringRecordsBack(t *testing.T) {
	mem := vfs.NewMem()
	r, logs := journaling(t, mem, 1)
	l := logs[0]
	r.produce(l)
	if err := l.Truncate(0); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Append(r.clk.Now(), makeBatch(0, 2, 1, 500, 1, 77)); err != nil {
		t.Fatal(err)
	}
	r.mustFlush(l)
	if _, err := l.Append(r.clk.Now(), makeBatch(1, 2, 1, 100, 1, 79)); err != nil {
		t.Fatal(err)
	}
	r.mustFlush(l)
	want := bytes.Join(readAll(t, l.View()), nil)
	for _, blocks := range [][]int64{{2}, {3}, {2, 3}} {
		image := mem.CrashStrict()
		for _, block := range blocks {
			editFile(t, image, "/data/"+journal.Name+"0", block*journal.BlockBytes, func(b []byte) { clear(b) })
		}
		if got := bytes.Join(readAll(t, restartOn(t, image, 2).open().View()), nil); !bytes.Equal(got, want) {
			t.Errorf("without the blocks %v the log has other records", blocks)
		}
	}
}

func TestScrubRepairsTheJournal(t *testing.T) {
	name := "/data/" + journal.Name + "0"
	for what, damage := range map[string]func(*vfs.Mem){
		"frame":  func(mem *vfs.Mem) { editFile(t, mem, name, journal.BlockBytes, func(b []byte) { clear(b) }) },
		"header": func(mem *vfs.Mem) { editFile(t, mem, name, 0, func(b []byte) { clear(b) }) },
		"file":   func(mem *vfs.Mem) { _ = mem.Remove(name) },
	} {
		mem := vfs.NewMem()
		r, logs := journaling(t, mem, 1)
		r.produce(logs...)
		damage(mem)
		for _, want := range []int{1, 0} {
			if found, err := r.dir.Integrity.VerifyFiles(); len(found) != want || err != nil {
				t.Fatalf("%s: the scrub found %v, %v; want %d", what, found, err, want)
			}
		}
		r.produce(logs...)
		if again := restartOn(t, mem.CrashStrict(), 2); again.open().View().EndOffset() != 3 || again.dir.Journal.Loss() != nil {
			t.Errorf("%s: records were lost after the repair: %v", what, again.dir.Journal.Loss())
		}
	}
}

func TestReplayWithoutSpaceKeepsTheJournal(t *testing.T) {
	mem := vfs.NewMem()
	r, logs := journaling(t, mem, 1)
	r.produce(logs...)
	image := mem.CrashStrict()
	full := vfs.NewPlan(vfs.Fault{Ops: vfs.OpWrite, Name: suffixLog, Err: vfs.ErrNoSpace, Sticky: true})
	if _, err := newRig(t, vfs.WithErrors(image, full), 2); !errors.Is(err, ErrFull) {
		t.Fatalf("OpenDir returned %v, want ErrFull", err)
	}
	if end := endAfterRestart(t, image.CrashStrict()); end != 2 {
		t.Errorf("the log ends at %d, want 2", end)
	}
}

// Commits, journal checkpoints, barriers and the scrub run on real goroutines. The deterministic
// scheduler runs each of them atomically, so only this test can see them overlap.
func TestJournalWithConcurrentOwners(t *testing.T) {
	t.Parallel()
	mem, rt := vfs.NewMem(), mailbox.NewThreads(clock.System())
	flushes := syncer.New(rt, syncer.Config{Name: "test"})
	cfg := DirConfig{Path: "/data", ClusterID: "cluster", NodeID: 1, Limits: testLimits()}
	cfg.Limits.JournalBytes, cfg.Limits.DirtyBytesMax = 12*journal.BlockBytes, 1<<20
	d, err := OpenDir(cfg, Deps{FS: mem, Syncer: flushes, Runtime: rt, Random: rand.NewChaCha8([32]byte{})})
	if err != nil {
		t.Fatal(err)
	}
	var owners sync.WaitGroup
	for i := range 6 {
		owners.Go(func() {
			if err := ownLog(t, d, mem, int32(i)); err != nil {
				t.Error(err)
			}
		})
	}
	owners.Wait()
	flushes.Close()
	if err := d.Close(); err != nil || d.Journal.Stats().Commits == 0 {
		t.Errorf("%v, %+v", err, d.Journal.Stats())
	}
}

// ownLog appends, flushes and truncates. Now and then it checks that a power failure would keep
// exactly what it has flushed, while the other logs are in the middle of their work.
func ownLog(t *testing.T, d *Dir, mem *vfs.Mem, partition int32) error {
	tp, rng, cfg := TopicPartition{"orders", partition}, rand.New(rand.NewPCG(uint64(partition), 0)), smallConfig()
	cfg.SegmentBytes = 5000
	l, err := d.Create(tp, ID{1}, cfg)
	if err != nil {
		return err
	}
	flushed := make(chan error, 1)
	for i := 0; i < 200 && err == nil; i++ {
		end := l.View().EndOffset()
		if _, err := l.Append(clock.Now{}, makeBatch(end, 1, 1, 8+rng.IntN(200), 1, i)); err != nil {
			return err
		}
		l.Flush(false, func(_ int64, err error) { flushed <- err })
		n := rng.IntN(40)
		if n < 2 {
			err = l.Truncate(max(end-rng.Int64N(3), 0))
		}
		if err = errors.Join(err, <-flushed); err == nil && n == 2 {
			var found Rewritten
			if found, err = d.Journal.verify(); len(found) > 0 {
				err = found[0]
			}
		}
		if err == nil && n == 3 {
			err = survives(t, mem.Crash(rng), l)
		}
	}
	return errors.Join(err, l.Close())
}

func survives(t *testing.T, image *vfs.Mem, l *Log) error {
	r, err := newRig(t, image, 2)
	if err != nil {
		return err
	}
	found, err := r.dir.Open(l.tp, l.cfg)
	if err == nil && !bytes.Equal(bytes.Join(readAll(t, found.View()), nil), bytes.Join(readAll(t, l.View()), nil)) {
		err = fmt.Errorf("%v differs after a power failure", l.tp)
	}
	return err
}
