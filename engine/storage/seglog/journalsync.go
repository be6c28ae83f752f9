package seglog

import "fmt"

// syncTo makes the log's segments durable up to at least the end offset, which the journal has made
// durable already. A log that is closed has been synced, and a log that is deleted need not be.
//
// Unlike a flush, it does not hold Log.flushing and leaves the durable end alone. So the log's
// appends keep going to the journal in the meantime, instead of each causing another sync.
func (s *logJournal) syncTo(end int64) error {
	l := s.log
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := l.dir.Failed(); err != nil {
		return err
	}
	l.mu.Lock()
	if l.deleted || s.synced >= end {
		l.mu.Unlock()
		return nil
	}
	segments, durable, cuts, bytes := l.dirty, l.durableEnd, l.view.cuts, l.unflushed
	l.dirty, l.unflushed = nil, 0
	l.mu.Unlock()

	err := l.syncAll(segments, nil, false, false)
	for _, x := range segments {
		x.handle.Release()
	}
	if err != nil {
		return l.dir.fail(fmt.Sprintf("sync %v", l.tp), err)
	}
	l.mu.Lock()
	if l.view.cuts == cuts {
		s.synced = max(s.synced, durable.offset)
		s.writtenBack = max(s.writtenBack, durable.position&^(writeBehindBytes-1))
	}
	l.mu.Unlock()
	l.dir.flushed(bytes)
	return nil
}
