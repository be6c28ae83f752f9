package seglog

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"cairn/platform/vfs"
)

// relieve closes the active segment after an append if descriptors are scarce. A segment must stay
// open until it is synced, so relieve syncs it on the owner's goroutine. That slows down the appends
// to what the device can sync, and any number of logs can share one descriptor.
func (l *Log) relieve() (err error) {
	if l.writer == nil || l.writer.Pressure() == vfs.PressureNone {
		return nil
	}
	l.closeWriter()
	l.dir.relieved.Inc()
	l.mu.Lock()
	more := l.journal.needsSync()
	l.mu.Unlock()
	if more { // the syncer flushes the other files, and batches that with other logs
		return l.journal.syncTo(math.MaxInt64)
	}
	_, err = l.job.flush()
	return err
}

// relieveTruncated is like relieve, for the segment that a truncation has left unsynced.
func (l *Log) relieveTruncated() error {
	l.mu.Lock()
	scarce := slices.ContainsFunc(l.dirty, func(s dirtySegment) bool { return s.handle.Pressure() != vfs.PressureNone })
	l.mu.Unlock()
	if !scarce {
		return nil
	}
	l.dir.relieved.Inc()
	_, err := l.job.flush()
	return err
}

// Lacked returns the resource for lack of which an operation has failed, if it may succeed later.
// Otherwise it returns "".
func Lacked(err error) vfs.Resource {
	switch {
	case errors.Is(err, ErrFailed):
		return ""
	case errors.Is(err, ErrFull):
		return cmp.Or(vfs.Lacked(err), vfs.Space)
	}
	return vfs.Lacked(err)
}

// scarceSpansMax is how many scarce descriptors one response may hold.
const scarceSpansMax = 8

// SpanBudget limits the descriptors that the spans of one response hold while a client reads it. The
// zero value is ready for use.
type SpanBudget struct{ scarce int }

// Take counts a span, and reports whether the response may have more.
func (b *SpanBudget) Take(s Span) bool {
	if s.handle != nil && s.handle.Pressure() != vfs.PressureNone {
		b.scarce++
	}
	return b.scarce < scarceSpansMax
}

// probeInodes returns ErrFull unless the files of a new segment can be created. A truncation calls it
// before its first change, because it cannot stop halfway. Ballast files hold inodes too, so there
// is no need to probe while all of them exist.
func (l *Log) probeInodes() error {
	d := l.dir
	if d.ballast.Lacks() == 0 {
		return nil
	}
	for _, suffix := range [...]string{suffixIndex, suffixTime, suffixLog} {
		name := l.active.name(suffix) + suffixTemporary
		err := d.retryWithBallast(func() error {
			f, err := d.fs.Open(name, vfs.Create)
			if err != nil {
				return err
			}
			return f.Close()
		})
		if err != nil {
			return d.check("create a segment", err)
		}
		defer func() { _ = d.fs.Remove(name) }() // otherwise the next Open removes it
	}
	return nil
}
