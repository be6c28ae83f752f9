package seglog

import (
	"errors"
	"io/fs"
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"

	"cairn/platform/vfs"
)

// Each script ends with the right log, whichever operation lacks a descriptor or memory.
func TestAShortageAtEveryOperation(t *testing.T) {
	for name, lines := range scripts(t) {
		eachMode(t, name, func(t *testing.T, options ...rigOption) {
			synctest.Test(t, func(t *testing.T) {
				for n, step := 1, map[bool]int{false: 1, true: 23}[testing.Short()]; ; n += step {
					cause := &fs.PathError{Op: "open", Err: []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM}[n%3]}
					plan := vfs.NewPlan(vfs.Fault{Ops: vfs.OpAll &^ vfs.OpSync, Nth: n, Err: cause, WritePrefix: -1})
					disk := vfs.WithRetries(t.Context(), vfs.WithErrors(vfs.NewMem(), plan), slog.New(slog.DiscardHandler))
					// The plan takes a write-back for a write, but its error is as final as that of a sync.
					if _, err := play(t, disk, lines, false, options...); err != nil && vfs.Recoverable(disk, cause) {
						t.Fatalf("%v at operation %d: %v", cause, n, err)
					}
					if plan.Injected() == 0 {
						return
					}
				}
			})
		})
	}
}

func TestManyLogsShareFewDescriptors(t *testing.T) {
	eachMode(t, "", func(t *testing.T, options ...rigOption) {
		const inUseMax = 16
		files, mem := vfs.NewCache(vfs.CacheConfig{InUseMax: inUseMax, Elastic: true}), vfs.NewMem()
		r, err := newRig(t, mem, 1, append(options, func(_ *DirConfig, d *Deps, _ *rig) { d.Files = files })...)
		check := func(err error) {
			t.Helper()
			if inUse := files.Stats().FilesInUse; err != nil || inUse > inUseMax {
				t.Fatalf("%d files are in use: %v", inUse, err)
			}
		}
		check(err)
		logs := make([]*Log, 3*inUseMax)
		for i := range logs {
			logs[i], err = r.dir.Create(TopicPartition{"t", int32(i)}, ID{1}, r.cfg)
			check(err)
		}
		for offset := range int64(3) {
			for _, l := range logs {
				_, err := l.Append(r.clk.Now(), makeBatch(offset, 1, 1, 20, 1, 1))
				check(err)
			}
			for _, l := range logs {
				r.mustFlush(l)
			}
		}
		after := restartOn(t, mem.CrashStrict(), 2)
		for _, l := range logs {
			if found, err := after.dir.Open(l.tp, r.cfg); err != nil || found.View().EndOffset() != 3 {
				t.Fatalf("%v has lost records in a power failure: %v", l.tp, err)
			}
			check(l.Truncate(2))
		}
		for _, l := range logs { // spans that slow clients hold
			if _, err = l.View().Read(0, 1000, 2, true); !errors.Is(err, ErrTooManyFiles) {
				check(err)
			}
		}
		if check(logs[len(logs)-1].Roll(r.clk.Now())); err == nil {
			t.Error("no read was refused")
		}
	})
}

func TestATruncationWaitsForInodes(t *testing.T) {
	plan := vfs.NewPlan()
	p := newPlayer(t, vfs.WithErrors(vfs.NewMem(), plan))
	p.dir.ballast = vfs.OpenBallast(p.fs, "/data/used-up", ballastPieces, 4096)
	p.write(3, 20)
	for _, created := range []string{suffixLog + suffixTemporary, offsetName(2)} {
		plan.Arm(vfs.Fault{Ops: vfs.OpOpen, Name: created, Sticky: true, Err: vfs.ErrNoSpace})
	}
	if err := p.l.Truncate(2); Lacked(err) != vfs.Space || p.dir.Failed() != nil {
		t.Fatalf("got %v; the directory: %v", err, p.dir.Failed())
	}
	p.m.verifyLive(t, p.l.View())
	plan.Disarm()
	if err := p.truncate(2); err != nil {
		t.Fatal(err)
	}
	p.m.verifyLive(t, p.l.View())
}
