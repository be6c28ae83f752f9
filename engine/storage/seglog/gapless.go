package seglog

import (
	"errors"
	"math"

	"cairn/platform/vfs"
)

// gapless manages the empty file <offset>.gapless.tmp of a compacted log. It states that every
// batch from that offset on was appended without a gap before it.
//
// No checksum covers a base offset, and the last batch has no successor to be compared with. Unless
// it has an offsetRow, only this file lets recovery distinguish a flipped bit there from a gap. A
// missing file merely disables the check, whereas a stale file would report intact data as corrupt.
type gapless struct {
	exists bool
	from   int64
	// mayReturn is set if a killed process may have removed the file without syncing the directory.
	mayReturn bool
	// appendsGap is true while the current append leaves a gap.
	appendsGap bool
}

func (g *gapless) name(l *Log) string { return l.path + "/" + offsetName(g.from) + suffixGapless }

// load initializes g from the files of a log that is being opened or repaired.
func (g *gapless) load(l *Log, found foundFiles) {
	*g = gapless{mayReturn: !l.dir.clean && (l.cfg.Compact || l.Cleaned() > 0)}
	if len(found.gapless) == 1 {
		g.from, _, g.exists = parseOffsetName(found.gapless[0])
	}
}

// beforeAppend updates the file for an append, which leaves a gap if gap is true.
func (g *gapless) beforeAppend(l *Log, gap bool) error {
	if gap || g.from > l.tail.next { // a crash may have shortened the log
		if err := g.revoke(l); err != nil {
			return err
		}
	}
	g.appendsGap = gap
	if gap || g.exists || !l.cfg.Compact && l.Cleaned() == 0 {
		return nil
	}
	// The append does not depend on the file. On a full disk, the next append retries. After any
	// other error, the file may exist.
	g.from = l.tail.next
	f, err := l.dir.fs.Open(g.name(l), vfs.Create)
	g.exists = !errors.Is(err, vfs.ErrNoSpace)
	if err == nil {
		_ = f.Close()
		l.mu.Lock()
		l.dirtyDir = true
		l.mu.Unlock()
	}
	return nil
}

// revoke durably removes the file. It precedes every change that can put a gap before the last batch.
func (g *gapless) revoke(l *Log) error {
	if !g.exists && !g.mayReturn {
		return nil
	}
	err := l.dir.retryWithBallast(func() error { return l.dir.fs.Remove(g.name(l)) })
	if err == nil || errors.Is(err, vfs.ErrNotExist) {
		err = syncDir(l.dir.fs, l.path)
	}
	if err != nil {
		return l.dir.check("remove "+g.name(l), err)
	}
	*g = gapless{}
	return nil
}

// gapsBelow returns the offset at and beyond which no gap can begin in the last segment of a closed
// log with the given recovery point. Kafka does not maintain the file, so it does not apply to
// checkpointed or compacted records.
func (g *gapless) gapsBelow(l *Log, point int64) int64 {
	switch {
	case !l.cfg.Compact && l.Cleaned() == 0:
		return 0
	case g.exists:
		return max(g.from, point, l.Cleaned())
	}
	return math.MaxInt64
}
