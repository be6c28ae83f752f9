package seglog

import (
	"errors"
	"math"
	"slices"
	"sync/atomic"

	"cairn/platform/vfs"
)

// gapFiles are the files that say where a compacted log cannot have a gap.
type gapFiles struct {
	gapless   gapless
	adjoining adjoining
}

// adjoining manages the empty file <offset>.adjoining.tmp of a compacted log. It states that every
// segment that ends above that offset has a last batch that ends where the next segment begins.
//
// cairn's compaction keeps that batch, but Kafka's does not. Without the file, an older copy of a
// segment would pass for one that Kafka has compacted, although it lacks the records of the segments
// that were merged into it since. A missing file merely disables the check.
type adjoining struct {
	above atomic.Int64 // the file's offset plus 1, or 0 without a file
}

// covers reports whether the file applies to a segment that ends at the offset.
func (a *adjoining) covers(end int64) bool {
	above := a.above.Load()
	return above != 0 && end >= above && end < math.MaxInt64
}

// load initializes a from the files of a log that is being opened or repaired.
func (a *adjoining) load(found foundFiles) {
	if len(found.adjoining) > 0 {
		a.above.Store(slices.Max(found.adjoining) + 1)
	}
}

// open is load, unless Kafka may have used the directory. It then removes the file durably.
func (a *adjoining) open(l *Log, found foundFiles) error {
	if !l.dir.Integrity.startsDoubtful || len(found.adjoining) == 0 {
		a.load(found)
		return nil
	}
	for _, offset := range found.adjoining {
		if err := l.dir.fs.Remove(l.path + "/" + offsetName(offset) + suffixAdjoining); err != nil {
			return err
		}
	}
	return syncDir(l.dir.fs, l.path)
}

// beforeAppend creates the file if it is missing. On a full disk, the next append retries.
func (a *adjoining) beforeAppend(l *Log) {
	if !l.cfg.Compact || a.above.Load() != 0 {
		return
	}
	f, err := l.dir.fs.Open(l.path+"/"+offsetName(l.tail.next)+suffixAdjoining, vfs.Create)
	if err == nil {
		_ = f.Close() // it has no content
	}
	if !errors.Is(err, vfs.ErrNoSpace) {
		a.above.Store(l.tail.next + 1)
	}
}
