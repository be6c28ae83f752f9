package seglog

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"cairn/platform/vfs"
)

var journalSeedsFlag = flag.Uint64("journal.seeds", 300, "seeds of the TestJournalModel tests; a tenth with -short")

func journalSeeds() uint64 {
	if testing.Short() {
		return *journalSeedsFlag / 10
	}
	return *journalSeedsFlag
}

// site is a directory with a tiny journal and several logs, each with its model.
type site struct {
	*rig
	rng  *rand.Rand
	logs []*siteLog
}

type siteLog struct {
	player
	tp      TopicPartition
	changes int  // truncations and deletions so far
	leaving bool // a deletion has begun, so any prefix of the log may be found
}

func newSite(t testing.TB, fs vfs.FS, seed uint64, options ...rigOption) (*site, error) {
	rng := rand.New(rand.NewPCG(seed, 31))
	r, err := newRig(t, fs, seed, append(options, withJournal(int64(4+rng.IntN(9))))...)
	s := &site{rig: r, rng: rng}
	if err != nil {
		return s, err
	}
	r.cfg.SegmentBytes, r.cfg.Compact = 1000+rng.Int64N(6000), true
	r.dir.Journal.SetCommitInterval(time.Duration(rng.IntN(2)) * 20 * time.Millisecond)
	for i := range 1 + rng.IntN(4) {
		x := &siteLog{tp: TopicPartition{[]string{"a", "b"}[i%2], int32(i / 2)}}
		x.player = player{rig: r, m: &model{epoch: 1, appended: i * 10_000}, faulty: true}
		s.logs = append(s.logs, x)
		if x.l, err = r.dir.Create(x.tp, ID{1}, r.cfg); err != nil {
			return s, err
		}
	}
	return s, nil
}

// run does random operations, until one fails.
func (s *site) run(steps int) (err error) {
	for i := 0; i < steps && err == nil; i++ {
		x := s.logs[s.rng.IntN(len(s.logs))]
		switch n := s.rng.IntN(100); {
		case n < 55:
			if err = x.append(1, 8+s.rng.IntN(150)); err == nil && s.rng.IntN(6) > 0 {
				x.startFlush()
			}
		case n < 60:
			err = x.append(2, 800+s.rng.IntN(400)) // too large for the journal
		case n < 80:
			s.sched.RunFor(time.Duration(s.rng.IntN(30_000)) * time.Microsecond)
		case n < 85:
			x.changes++
			err = x.step(fmt.Sprint("truncate ", 40+s.rng.IntN(60)))
		case n < 86:
			x.changes++
			err = x.step(fmt.Sprint("startanew ", s.rng.IntN(20)-10))
		case n < 89:
			err = x.compact()
		case n < 91:
			err = x.recreate()
		case n < 93:
			err = x.closeAndOpen(s.rng.IntN(2) == 0)
		default:
			err = x.step([]string{"roll", "checkpoint", "rest", "sweep", "retain 4000", "start 30", "epoch"}[n-93])
		}
	}
	return err
}

// startFlush requests a flush, and records its acknowledgement whenever that comes.
func (x *siteLog) startFlush() {
	changes, m, l := x.changes, x.m, x.l
	l.Flush(false, func(end int64, err error) {
		if err == nil && x.changes == changes {
			m.acked, m.older, m.created = max(m.acked, end), nil, true
		}
	})
}

// compact drops the first batch of the oldest segment, which moves all other batches in the file.
func (x *siteLog) compact() error {
	v := x.l.View()
	i := slices.IndexFunc(x.m.batches, func(b []byte) bool { return header(b).BaseOffset >= v.segs[0].base })
	if len(v.segs) < 2 || x.m.older != nil || x.m.acked < v.segs[1].base || v.start != v.segs[0].base || i < 0 ||
		header(x.m.batches[i]).NextOffset() >= v.segs[1].base {
		return nil
	}
	w, err := v.Rewrite(0, 1, x.cfg.IndexInterval)
	for _, b := range x.m.batches[i+1:] {
		if err == nil && header(b).BaseOffset < v.segs[1].base {
			err = w.Append(b)
		}
	}
	if err == nil {
		err = w.Seal()
	}
	if err != nil {
		return err
	}
	x.m.older = []version{x.m.version}
	x.m.batches = slices.Delete(slices.Clone(x.m.batches), i, i+1)
	if err = x.l.Replace(w); err == nil {
		x.m.older = nil
	}
	return err
}

// recreate deletes the log and creates it with the same topic id, as when a replica returns.
func (x *siteLog) recreate() (err error) {
	x.changes++
	x.leaving = true
	if err := x.remove(x.l); err != nil {
		return err
	}
	x.leaving, x.m = false, &model{epoch: x.m.epoch, appended: x.m.appended}
	x.l, err = x.dir.Create(x.tp, ID{1}, x.cfg)
	return err
}

func (x *siteLog) closeAndOpen(abandon bool) (err error) {
	if abandon {
		x.l.Abandon()
	} else if err := x.l.Close(); err != nil {
		return err
	}
	x.l, err = x.dir.Open(x.tp, x.cfg)
	return err
}

// verify starts on what a power failure has left, and compares each log with its model.
func (s *site) verify(image *vfs.Mem, context string) {
	s.t.Helper()
	r, err := newRig(s.t, image, 3)
	if err != nil {
		s.t.Fatalf("%s: %v", context, err)
	}
	if loss := r.dir.Journal.Loss(); loss != nil {
		s.t.Fatalf("%s: %v", context, loss)
	}
	for _, x := range s.logs {
		l, err := r.dir.Open(x.tp, s.cfg)
		if x.leaving || err != nil && !x.m.created {
			continue
		}
		if err != nil {
			s.t.Fatalf("%s: %v", context, err)
		}
		x.m.verify(s.t, l.View(), fmt.Sprintf("%s, %v", context, x.tp))
	}
}

// cutPower runs a seed with a power failure at a random sync, and more failures during the replay.
// It returns the number of commits.
func cutPower(t testing.TB, seed uint64, options ...rigOption) int64 {
	mem := vfs.NewMem()
	s, err := newSite(t, mem, seed, options...)
	if err != nil {
		t.Fatal(err)
	}
	mem.CrashAtSync(mem.Syncs() + 1 + s.rng.IntN(300))
	if err := s.run(20 + s.rng.IntN(200)); err != nil && !mem.Crashed() {
		t.Fatalf("seed %d: %v", seed, err)
	}
	mem.PowerOff()
	s.verify(mem.CrashStrict(), fmt.Sprintf("seed %d, nothing unsynced survives", seed))
	image := mem.Crash(s.rng)
	for range s.rng.IntN(3) {
		image.CrashAtSync(1 + s.rng.IntN(12))
		_, _ = newRig(t, image, 4)
		image.PowerOff()
		image = image.Crash(s.rng)
	}
	s.verify(image, fmt.Sprintf("seed %d", seed))
	return s.dir.Journal.Stats().Commits
}

func TestJournalModel(t *testing.T) {
	t.Parallel()
	var commits int64
	for seed := range journalSeeds() {
		commits += cutPower(t, seed)
	}
	if commits < 5*int64(journalSeeds()) {
		t.Errorf("%d commits in %d seeds: the journal is hardly used", commits, journalSeeds())
	}
}

// Any single I/O error loses nothing that was acknowledged.
func TestJournalModelWithErrors(t *testing.T) {
	t.Parallel()
	faults := []vfs.Fault{{WritePrefix: -1}, {TakesEffect: true}, {Err: vfs.ErrNoSpace, WritePrefix: -1, Ops: vfs.OpWrite, Name: "commit-journal"}}
	for seed := range journalSeeds() {
		mem, plan := vfs.NewMem(), vfs.NewPlan()
		s, err := newSite(t, vfs.WithErrors(mem, plan), seed)
		if err != nil {
			t.Fatal(err)
		}
		fault := faults[seed%3]
		if fault.Nth = 1 + s.rng.IntN(20); fault.Ops == 0 && seed%2 == 0 {
			fault.Nth = 1 + s.rng.IntN(1000)
		} else {
			fault.Name = "commit-journal"
		}
		plan.Arm(fault)
		if err := s.run(120); err != nil && errors.Is(fault.Err, vfs.ErrNoSpace) && !errors.Is(err, ErrFull) {
			t.Fatalf("seed %d: a journal without space must fall back to direct flushes: %v", seed, err)
		}
		s.verify(mem.Crash(s.rng), fmt.Sprintf("seed %d, %+v", seed, fault))
	}
}

// failureRecorder ends its goroutine at the first failure, without failing the test.
type failureRecorder struct {
	testing.TB
	failure string
}

func (r *failureRecorder) Fatal(args ...any) { r.Fatalf("%s", fmt.Sprint(args...)) }

func (r *failureRecorder) Fatalf(format string, args ...any) {
	r.failure = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestJournalModelFindsPlantedBugs(t *testing.T) {
	for name, bug := range map[string]Bug{
		"no revoke": NoRevoke, "retire before sync": RetireBeforeSync, "unsalted frames": UnsaltedFrames, "journal after a gap": JournalAfterGap,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			recorder, done := &failureRecorder{TB: t}, make(chan struct{})
			go func() {
				defer close(done)
				for seed := range uint64(300) {
					cutPower(recorder, seed, func(c *DirConfig, _ *Deps, _ *rig) { *c = c.WithBug(t, bug) })
				}
			}()
			if <-done; recorder.failure == "" {
				t.Fatal("300 seeds did not find the bug")
			}
			t.Log(recorder.failure)
		})
	}
}
