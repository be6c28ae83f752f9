package seglog

import (
	"errors"
	"io"
	"maps"
	"testing"

	"cairn/platform/vfs"
	"cairn/platform/vfs/disktest"
)

func TestDiskSteps(t *testing.T) {
	all := writingOperations(t)
	maps.Copy(all, removingOperations(t))
	maps.Copy(all, replacingOperations(t))
	maps.Copy(all, recoveringOperations(t))
	disktest.Run(t, all)
}

// scripted is an operation that plays one script after another has prepared the log.
func scripted(t *testing.T, before, script string, options ...rigOption) func(vfs.FS) func() error {
	return func(fs vfs.FS) func() error {
		p := played(t, fs, before, options...)
		return func() error { return p.run(script) }
	}
}

func writingOperations(t *testing.T) disktest.Operations {
	return disktest.Operations{
		"first-flush":    scripted(t, "append 1 50", "flush"),
		"flush":          scripted(t, oneSegment, "append 1 50; flush; flush"),
		"flush-snapshot": scripted(t, oneSegment, "state; flush", withJournal(9)),
		"flush-journal":  scripted(t, oneSegment, "append 1 50; flush; flush", withJournal(9)),
		"flush-large":    scripted(t, oneSegment, "append 1 800; flush", withJournal(9)),
		"checkpoint":     scripted(t, "append 1 200; append 1 200; flush", "rest; checkpoint"),
		"retire-journal": func(fs vfs.FS) func() error {
			j := &played(t, fs, oneSegment+journaled, withJournal(9)).dir.Journal
			j.switchFiles()
			return func() error { return errors.Join(j.retirePrevious(), j.retirePrevious()) }
		},
		"barrier": func(fs vfs.FS) func() error {
			p := played(t, fs, oneSegment+journaled, withJournal(9))
			p.dir.Journal.switchFiles()
			return p.l.journal.barrier
		},
		"barrier-with-queued-commit": func(fs vfs.FS) func() error {
			p := played(t, fs, oneSegment+"; append 1 50", withJournal(9))
			p.l.journal.queued.Store(true)
			return p.l.journal.barrier
		},
		"barrier-without-entries": func(fs vfs.FS) func() error {
			return played(t, fs, oneSegment+"; append 1 50", withJournal(9)).l.journal.barrier
		},
		"make-path": func(fs vfs.FS) func() error {
			return func() error { return (&Dir{fs: fs}).makePath("/a/b") }
		},
		"record-loss": func(fs vfs.FS) func() error {
			p := played(t, fs, oneSegment)
			p.must(vfs.WriteFile(fs, logPath+offsetName(0)+suffixLost+suffixTemporary, []byte("left over")))
			return func() error { return p.dir.Integrity.RecordLoss(testTP, Loss{}) }
		},
		"close": func(fs vfs.FS) func() error {
			p := played(t, fs, oneSegment)
			p.must(p.l.Close())
			p.dir.PeerOffsets.Write([]byte("offsets\n"))
			return p.dir.Close
		},
		"close-with-open-log": func(fs vfs.FS) func() error { return played(t, fs, oneSegment).dir.Close },
	}
}

func removingOperations(t *testing.T) disktest.Operations {
	outdated := func(fs vfs.FS) *player {
		p := played(t, fs, oneSegment)
		p.must(p.l.Close(), p.dir.SetAsideOutdated(testTP))
		return p
	}
	return disktest.Operations{
		"truncate":         scripted(t, fourOffsets+journaled, "truncate 20; flush; checkpoint", withJournal(9)),
		"truncate-segment": scripted(t, fourOffsets, "truncate 75; flush"),
		"truncate-nothing": scripted(t, fourOffsets, "truncate 100; flush"),
		"reset":            scripted(t, oneSegment+"; state; flush"+journaled, "startanew 5; flush", withJournal(9)),
		"retention":        scripted(t, fourOffsets, "start 50; retain -1; checkpoint; sweep"),
		"truncate-below-start": func(fs vfs.FS) func() error {
			p := played(t, fs, fourOffsets+"; start 75; retain -1")
			return func() error { return p.l.Truncate(1) }
		},
		"delete": func(fs vfs.FS) func() error {
			p := played(t, fs, oneSegment+journaled, withJournal(9))
			return func() error { return p.remove(p.l) }
		},
		"set-aside-tail": func(fs vfs.FS) func() error {
			p := played(t, fs, fourOffsets)
			return func() error { _, err := p.dir.Integrity.SetAsideTail(p.l.View(), Diverged{From: 1}); return err }
		},
		"acknowledge-tail": func(fs vfs.FS) func() error {
			p := played(t, fs, oneSegment)
			d, err := p.dir.Integrity.SetAsideTail(p.l.View(), Diverged{})
			p.must(err)
			return func() error { return p.dir.Integrity.AcknowledgeTail(d) }
		},
		"outdated-again": func(fs vfs.FS) func() error {
			p := outdated(fs)
			p.must(p.create().Close())
			return func() error { return p.dir.SetAsideOutdated(testTP) }
		},
		"keep-outdated": func(fs vfs.FS) func() error {
			p := outdated(fs)
			return func() error { _, err := p.dir.KeepOutdated(testTP); return err }
		},
	}
}

// copyOfFirstSegment returns an unsealed rewrite of a log after fourOffsets.
func (p *player) copyOfFirstSegment() *Rewrite {
	w, err := p.l.View().Rewrite(0, 1, 150)
	p.must(err)
	p.must(w.Append(p.m.batches[0]), w.Append(p.m.batches[1]))
	return w
}

func replacingOperations(t *testing.T) disktest.Operations {
	salvage := func(same bool, segments ...int) func(vfs.FS) func() error {
		return func(fs vfs.FS) func() error {
			p := played(t, fs, fourOffsets)
			p.must(p.l.Close(), vfs.WriteFile(fs, logPath+offsetName(3)+suffixGapless, nil))
			s, err := p.dir.Integrity.Salvage(testTP, p.cfg)
			p.must(err)
			for _, i := range segments {
				p.must(s.Rewrite(i, func(w io.Writer) error { _, err := w.Write(readWhole(t, fs, s.File(i))); return err }))
			}
			return func() error { return s.Commit(same) }
		}
	}
	return disktest.Operations{
		"seal": func(fs vfs.FS) func() error { return played(t, fs, fourOffsets).copyOfFirstSegment().Seal },
		"replace": func(fs vfs.FS) func() error {
			p := played(t, fs, fourOffsets+journaled, withJournal(9))
			w := p.copyOfFirstSegment()
			p.must(w.Seal())
			return func() error { return errors.Join(p.l.Replace(w), p.flushed()) }
		},
		"salvage-same":    salvage(true, 0),
		"salvage-changed": salvage(false, 0),
		"salvage-two":     salvage(true, 1, 2),
	}
}

func recoveringOperations(t *testing.T) disktest.Operations {
	killed := func(script string, leftovers ...string) func(vfs.FS) func() error {
		return func(fs vfs.FS) func() error {
			p := played(t, fs, script)
			for _, name := range leftovers {
				p.appendGarbage(name)
			}
			p.must(p.dir.lock.Close())
			p.rig = mustRig(t, fs)
			return func() (err error) {
				if p.l, err = p.dir.Open(testTP, p.cfg); err != nil {
					return err
				}
				return p.run("flush; checkpoint")
			}
		}
	}
	swapped := func(kept int) func(vfs.FS) func() error { // the only batch that remains of segments 1 and 2
		return func(fs vfs.FS) func() error {
			p := played(t, fs, "append 1 50; roll; append 1 50; roll; append 1 50; append 1 50; roll; flush")
			p.must(vfs.WriteFile(fs, logPath+offsetName(1)+suffixLog+suffixSwap, p.m.batches[kept]))
			p.must(vfs.WriteFile(fs, logPath+offsetName(1)+suffixTime+suffixSwap, nil))
			return func() error { _, err := p.dir.tidy(p.l.path); return err }
		}
	}
	return disktest.Operations{
		"replay-journal": func(fs vfs.FS) func() error {
			p := played(t, fs, oneSegment+journaled, withJournal(9))
			p.must(p.dir.lock.Close())
			return func() error { _, err := newRig(t, fs, 2); return err }
		},
		"finish-swap":       swapped(3),
		"finish-short-swap": swapped(2),
		"recover-intact":    killed(oneSegment),
		"recover-new":       killed("append 1 50"),
		"recover-unflushed": killed(fourOffsets + "; append 1 50; state"),
		"recover-torn":      killed(oneSegment, offsetName(0)+suffixLog),
		"recover-leftovers": killed(oneSegment, offsetName(0)+suffixLog+suffixCleaned, offsetName(9)+suffixIndex, offsetName(9)+suffixSnapshot),
	}
}
