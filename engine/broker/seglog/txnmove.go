package seglog

import "math"

// An entry of the transaction index is written to the segment that is active at the time. After a
// replay, or after a full disk, that can be a later segment than the one with the entry's marker.
// The code here keeps such entries from being lost with that later segment.

// moveAborted prepares the removal of the segments after segment i by a truncation to end. It
// durably copies their entries for markers below end to the index of segment i. Until those
// segments are gone, look-ups skip the duplicates.
func (v View) moveAborted(i int, end int64) error {
	if i == len(v.segs)-1 {
		return nil
	}
	buf := v.log.dir.buffer()
	defer v.log.dir.putBuffer(buf)
	m := abortedMove{log: v.log, to: v.segs[i].files}
	// The look-up lists each marker once, so it skips the entries that segment i already has.
	q := abortQuery{to: math.MaxInt64, buf: *buf, yield: func(a AbortedTxn) bool { return a.LastOffset < end }}
	for j := i; j < len(v.segs) && !q.done; j++ {
		if err := v.abortedIn(v.segs[j], j < len(v.segs)-1, &q); err != nil {
			return err
		}
		q.yield = func(a AbortedTxn) bool { return a.LastOffset < end && m.add(a) }
	}
	return v.log.dir.check("move transaction index entries", m.finish())
}

// abortedMove appends entries to the transaction index of a sealed segment. Recovery may trust that
// index without a replay, so a txnindex-stale file exists while the entries are not durable.
type abortedMove struct {
	log     *Log
	to      *segmentFiles
	rows    []byte // encoded entries that are not written yet
	started bool   // the txnindex-stale file exists
	err     error
}

// add buffers an entry. It returns false after an error, which finish returns.
func (m *abortedMove) add(a AbortedTxn) bool {
	if m.rows = a.append(m.rows); len(m.rows) >= scanSize {
		m.write()
	}
	return m.err == nil
}

func (m *abortedMove) write() {
	if m.err != nil || len(m.rows) == 0 {
		return
	}
	m.err = m.log.dir.retryWithBallast(func() error {
		if !m.started {
			if err := markAbortsStale(m.log.dir.fs, m.log.path); err != nil {
				return err
			}
			m.started = true
		}
		return m.to.appendAborted(m.rows)
	})
	m.to.forgetAborted()
	m.rows = m.rows[:0]
}

// finish writes the remaining entries and makes all of them durable.
func (m *abortedMove) finish() error {
	if m.write(); m.err != nil || !m.started {
		return m.err
	}
	l := m.log
	if err := l.syncIndexFiles([]*segmentFiles{m.to}); err != nil {
		return err
	}
	if err := syncDir(l.dir.fs, l.path); err != nil {
		return err
	}
	return l.dir.fs.Remove(l.path + "/" + nameStaleAborts)
}
