package seglog

import (
	"errors"
	"syscall"
	"testing"

	"cairn/platform/vfs"
)

func TestFlushProvesNothingAboutALogThatWasTruncatedMeanwhile(t *testing.T) {
	p := played(t, vfs.NewMem(), oneSegment+"; append 1 50")
	pending, err := p.l.job.begin()
	p.l.view.cuts++
	p.must(err, p.l.job.end(&pending, nil))
	if p.l.FlushedEnd() != 1 {
		t.Errorf("flushed to offset %d", p.l.FlushedEnd())
	}
}

func TestFailedFlushIsHarmlessOnlyIfTheLogWasDeleted(t *testing.T) {
	for _, c := range []struct {
		cause   error
		deleted bool
		want    error
	}{{vfs.ErrNotExist, true, ErrClosed}, {vfs.ErrNotExist, false, ErrFailed}, {syscall.EIO, true, ErrFailed}} {
		p := played(t, vfs.NewMem(), "append 1 50")
		pending, err := p.l.job.begin()
		p.must(err)
		p.l.deleted = c.deleted
		for i, err := range []error{p.l.job.end(&pending, c.cause), p.l.job.Flush(), p.l.job.Flush()} {
			if !errors.Is(err, c.want) {
				t.Errorf("%+v: flush %d gives %v", c, i, err)
			}
		}
	}
}

func TestJournalTakesOnlySmallAppendsToDurableFiles(t *testing.T) {
	for name, change := range map[string]func(*Log){
		"at the limit":     func(*Log) {},
		"one byte more":    func(l *Log) { l.dir.cfg.Limits.JournalEntryBytesMax-- },
		"a deleted log":    func(l *Log) { l.deleted = true },
		"another segment":  func(l *Log) { l.durableEnd.files = nil },
		"an unsynced file": func(l *Log) { l.dirtyNames = []string{"file"} },
		"an unsynced name": func(l *Log) { l.dirtyDir = true },
		"a new log":        func(l *Log) { l.dirtyRoot = true },
	} {
		p := played(t, vfs.NewMem(), oneSegment+"; append 1 50")
		p.dir.cfg.Limits.JournalEntryBytesMax = len(p.m.batches[1])
		change(p.l)
		if _, ok := p.l.journal.journalable(); ok != (name == "at the limit") {
			t.Errorf("%s: journaled %t", name, ok)
		}
	}
}

func TestAnyUnsyncedChangeNeedsAFlush(t *testing.T) {
	for name, change := range map[string]func(*Log){
		"none":           func(*Log) {},
		"a file":         func(l *Log) { l.dirtyNames = []string{"file"} },
		"a name":         func(l *Log) { l.dirtyDir = true },
		"the log's name": func(l *Log) { l.dirtyRoot = true },
		"a segment that the journal does not cover": func(l *Log) { l.durableEnd.files = nil },
	} {
		l := played(t, vfs.NewMem(), oneSegment+journaled, withJournal(9)).l
		change(l)
		if l.needsFlush() == (name == "none") {
			t.Errorf("%s: needs a flush %t", name, l.needsFlush())
		}
	}
}

func TestSyncOfTheFileSystemCoversOnlyEarlierWritesOnIt(t *testing.T) {
	p := played(t, vfs.NewMem(), oneSegment)
	g := &p.dir.group
	p.l.markUnindexed(p.l.active)
	before := g.covers(p.l)
	p.must(g.sync())
	own, _ := p.fs.Open(p.l.active.logName, vfs.ReadOnly)
	if before || !g.admit(own) || !g.covers(p.l) {
		t.Errorf("covered before the sync %t, and after it %t", before, g.covers(p.l))
	}
	if g.admit(struct{ vfs.File }{own}) || g.covers(p.l) {
		t.Error("the sync covers a segment on another file system")
	}
}

// An open file keeps its blocks, so a deletion would free no space.
func TestDeletedLogFreesItsSpace(t *testing.T) {
	for name, use := range map[string]func(*player){
		"unflushed": func(p *player) { p.must(p.run("append 1 50")) },
		"journaled": func(p *player) { p.must(p.run("append 1 50; flush"), p.l.journal.syncTo(5)) },
		"truncated": func(p *player) { p.must(p.run("truncate 25")) },
		"compacted": func(p *player) { w := p.copyOfFirstSegment(); p.must(w.Seal(), p.l.Replace(w)) },
		"copied":    func(p *player) { p.must(p.l.View().checkSpaceForTail(0)) },
		"recovered": func(p *player) { p.must(p.run("append 1 50; flush")); p.l.Abandon(); p.l = p.open() },
	} {
		mem := vfs.NewMem()
		p := played(t, mem, fourOffsets, withJournal(9))
		use(p)
		p.must(p.remove(p.l), p.sweep())
		got, _ := mem.Usage("/")
		if want, _ := mem.CrashAll().Usage("/"); got != want || !errors.Is(p.remove(p.l), ErrClosed) {
			t.Errorf("%s: %d bytes are not freed, or the log is still open", name, want.Free-got.Free)
		}
	}
}

func TestBarrierLeavesNoEntryInEitherJournalFile(t *testing.T) {
	for _, switched := range []bool{false, true} {
		p := played(t, vfs.NewMem(), oneSegment+journaled, withJournal(9))
		j := &p.dir.Journal
		if switched {
			j.switchFiles()
		}
		if !j.hasEntries(testTP) || p.l.journal.barrier() != nil || j.hasEntries(testTP) {
			t.Errorf("in the previous file %t: the entry was not revoked", switched)
		}
	}
}
