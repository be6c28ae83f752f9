package seglog

import (
	"fmt"
	"slices"
)

// makeDurable syncs what a recovered log is about to serve.
func (o *opening) makeDurable() error {
	l := o.l
	h, err := l.active.open(suffixLog)
	if err != nil {
		return err
	}
	grouped, changed := o.d.group.admit(h.File()), o.changed || o.report.Cut
	h.Release()
	o.durable = o.durable && grouped && !changed
	if o.durable {
		if o.beyond {
			l.markUnindexed(l.active)
		}
		return nil
	}
	if changed || o.beyond {
		if err := o.syncSegments(); err != nil {
			return err
		}
	}
	if o.point > 0 {
		return nil
	}
	// The log has no recovery point yet. The process that created it may have died before its first
	// flush, so its directory entries may not be durable.
	l.unsyncedTopicID, l.dirtyRoot, l.dirtyDir = true, true, true
	l.dirtyNames = append(l.dirtyNames, l.path+"/"+namePartition)
	if l.tail.next == 0 {
		return nil
	}
	return l.job.Flush()
}

// syncSegments syncs the segments that extend beyond the recovery point. After a process kill, their
// data may be only in the page cache, and must not be served and then lost in a power failure.
// Truncated data must not reappear after a power failure either.
func (o *opening) syncSegments() error {
	l := o.l
	for _, s := range o.segs {
		if !o.read[s.files] && s.files != l.active {
			continue
		}
		h, err := s.files.open(suffixLog)
		if err != nil {
			return err
		}
		err = h.File().Sync()
		h.Release()
		if err != nil {
			return o.d.fail(fmt.Sprintf("sync %s", s.files.logName), err)
		}
		l.markUnindexed(s.files)
	}
	if err := syncDir(o.d.fs, l.path); err != nil {
		return o.d.fail("sync "+l.path, err)
	}
	l.dirtyDir = false
	return nil
}

// keepSnapshots is like Log.keepSnapshots, but leaves the sync to the next checkpoint if the log is
// intact. Until that checkpoint moves the recovery point, any recovery removes the same snapshots.
func (o *opening) keepSnapshots(found []int64, offset int64) error {
	l := o.l
	if !o.durable || len(found) == 0 || slices.Max(found) > l.tail.next {
		return l.keepSnapshots(found, offset)
	}
	removed, err := removeSnapshotsAfter(l, found, offset)
	if removed {
		l.markUnindexed(l.active) // the checkpoint then syncs the directory too
	}
	return err
}
