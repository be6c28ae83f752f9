package seglog

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"cairn/platform/vfs"
)

// withGroups syncs the file system even for the recovery or checkpoint of a single log.
func withGroups(c *DirConfig, _ *Deps, _ *rig) { c.groupLogsMin = 1 }

func rareCheckpoints(c *DirConfig, _ *Deps, _ *rig) { c.Limits.DirtyBytesMax = 1 << 30 }

// ungrouped is a file system without a vfs.Volume.
type ungrouped struct{ vfs.FS }

func (u ungrouped) Open(name string, mode vfs.Mode) (vfs.File, error) {
	f, err := u.FS.Open(name, mode)
	if err == nil && name == "/data/"+nameLock {
		f = struct{ vfs.File }{f}
	}
	return f, err
}

// team drives several logs of one directory in step.
type team struct {
	*rig
	players []*player
	starts  uint64 // seeds the salts of the journal, which must differ
}

func newTeam(logs int) *team {
	g := &team{}
	for range logs {
		g.players = append(g.players, &player{m: &model{epoch: 1}})
	}
	return g
}

// start opens the directory, and opens or creates the logs.
func (g *team) start(t *testing.T, fs vfs.FS, create bool) (err error) {
	g.starts++
	g.rig, err = newRig(t, fs, 10+g.starts, withJournal(8), rareCheckpoints)
	g.cfg.SegmentBytes = 3000
	for i := 0; err == nil && i < len(g.players); i++ {
		p, tp := g.players[i], TopicPartition{"orders", int32(i)}
		if p.rig = g.rig; create {
			p.l, err = g.dir.Create(tp, ID{1}, g.cfg)
		} else if p.l, err = g.dir.Open(tp, g.cfg); err == nil {
			p.m.acked = p.l.View().EndOffset() // consumers may now read all that
		}
	}
	return err
}

// kill ends the process, but keeps the page cache.
func (g *team) kill() { _ = g.dir.lock.Close() }

func (g *team) each(lines ...string) error {
	for _, line := range lines {
		for _, p := range g.players {
			if err := p.step(line); err != nil {
				return err
			}
		}
	}
	return nil
}

// flushAll requests all flushes at once, and returns their results.
func (g *team) flushAll() (results []error) {
	for _, p := range g.players {
		p.l.Flush(false, func(end int64, err error) {
			if results = append(results, err); err == nil {
				p.m.acked, p.m.older = end, nil
			}
		})
	}
	if !g.sched.RunUntil(time.Minute, func() bool { return len(results) == len(g.players) }) {
		g.t.Fatal("a flush did not complete")
	}
	return results
}

// play goes through new logs, rolls, a truncation, journaled appends and two kills, until the first error.
func (g *team) play(t *testing.T, fs vfs.FS) error {
	err := g.start(t, fs, true)
	for _, line := range []string{
		"append 2 800", "flush", "append 1 900", "rest", "flush", "state", "append 1 50", "kill",
		"append 3 1500", "flush", "rest", "checkpoint", "append 1 60", "flush", "state", "append 1 70", "kill",
		"checkpoint", "truncate 80", "epoch", "append 1 800", "flush",
	} {
		switch {
		case err != nil:
			return err
		case line == "flush":
			err = errors.Join(g.flushAll()...)
		case line == "checkpoint":
			err = g.checkpoint()
		case line == "kill":
			g.kill()
			err = g.start(t, fs, false)
		default:
			err = g.each(line)
		}
	}
	return err
}

// verify checks that each log has its acknowledged records, and nothing that was not appended.
func (g *team) verify(t *testing.T, image *vfs.Mem, context string) {
	t.Helper()
	r := restartOn(t, image, 2)
	for i, p := range g.players {
		if l, err := r.dir.Open(TopicPartition{"orders", int32(i)}, r.cfg); err == nil {
			p.m.verify(t, l.View(), context)
		} else if p.m.acked > 0 {
			t.Fatalf("%s: %v", context, err)
		}
	}
}

func TestGroupsSurviveAPowerCutAtEveryWriteAndSync(t *testing.T) {
	for name, wrap := range map[string]func(vfs.FS) vfs.FS{
		"one sync":     func(fs vfs.FS) vfs.FS { return fs },
		"file by file": func(fs vfs.FS) vfs.FS { return ungrouped{fs} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stride := 1
			if testing.Short() {
				stride = 7
			}
			for n := 1; ; n += stride {
				g, mem := newTeam(groupLogsMin), vfs.NewMem()
				plan := vfs.NewPlan(vfs.Fault{Ops: vfs.OpMutate, Nth: n, Sticky: true, WritePrefix: -1})
				err := g.play(t, wrap(vfs.WithErrors(mem, plan)))
				for what, image := range images(mem, uint64(n), samples(3)) {
					g.verify(t, image, fmt.Sprintf("cut at operation %d, %s", n, what))
				}
				if plan.Injected() == 0 {
					if grouped := g.dir.groupSyncs.Get() > 0; err != nil || grouped != (name == "one sync") {
						t.Fatalf("without a fault: %v, grouped: %v", err, grouped)
					}
					return
				}
			}
		})
	}
}

func TestAFailedGroupFlushFailsEveryAppend(t *testing.T) {
	for name, fault := range map[string]vfs.Fault{
		"the sync":             {Ops: vfs.OpSync},
		"the sync, for space":  {Ops: vfs.OpSync, Err: vfs.ErrNoSpace},
		"the last log's pages": {Ops: vfs.OpWrite, Nth: 8},
	} {
		g, plan := newTeam(8), vfs.NewPlan()
		fs := vfs.WithErrors(vfs.NewMem(), plan)
		if fault.Ops == vfs.OpWrite {
			fs = ungrouped{fs}
		}
		if err := errors.Join(g.start(t, fs, true), g.each("append 1 800")); err != nil {
			t.Fatal(err)
		}
		plan.Arm(fault)
		for i, err := range append(g.flushAll(), g.flushAll()...) {
			if end := g.players[i%8].l.FlushedEnd(); !errors.Is(err, ErrFailed) || end != 0 {
				t.Errorf("%s failed, but flush %d returns %v, and the log is durable up to %d", name, i, err, end)
			}
		}
	}
}

func TestSyncsDoNotGrowWithTheLogs(t *testing.T) {
	g, mem := newTeam(100), vfs.NewMem()
	expect := func(what string, syncsMax int, do func() error) {
		t.Helper()
		before := mem.Syncs()
		if err := do(); err != nil || mem.Syncs()-before > syncsMax {
			t.Fatalf("%s: %d syncs, want at most %d: %v", what, mem.Syncs()-before, syncsMax, err)
		}
	}
	produce := func(line string) func() error {
		return func() error { return errors.Join(g.each(line), errors.Join(g.flushAll()...)) }
	}
	restart := func() error { g.kill(); return g.start(t, mem, false) }
	expect("creation", 30, func() error { return g.start(t, mem, true) })
	expect("first records", 1, produce("append 1 800"))
	expect("a restart without recovery points", 30, restart)
	expect("the first checkpoint, which writes the leader epochs", 210, g.checkpoint)
	expect("snapshots", 1, produce("state"))
	expect("large records", 1, produce("append 1 800"))
	expect("small records", 1, produce("append 1 20"))
	expect("a restart with a journal and snapshots", 30, restart)
	expect("the next checkpoint", 10, g.checkpoint)
	g.verify(t, mem.CrashStrict(), "at the end")
}

func TestAPartitionOnAnotherDiskGetsItsOwnSyncs(t *testing.T) {
	for _, before := range []string{"append 1 20", "append 1 800"} { // with and without a replay
		g, mem := newTeam(8), vfs.NewMem()
		mem.SetDevice("/data/orders-3", 2)
		if err := errors.Join(g.start(t, ungrouped{mem}, true), g.each("append 1 800", "flush", before, "flush", before)); err != nil {
			t.Fatal(err)
		}
		g.kill()
		if err := g.start(t, mem, false); err != nil {
			t.Fatal(err)
		}
		g.verify(t, mem.CrashStrict(), "after the recovery")
		if err := errors.Join(g.each("append 1 800"), errors.Join(g.flushAll()...)); err != nil {
			t.Fatal(err)
		}
		g.verify(t, mem.CrashStrict(), "after a flush")
	}
}
