package seglog

import (
	"fmt"
	"slices"

	"cairn/platform/syncer"
	"cairn/platform/vfs"
)

// flushJob is the job that a log submits to the syncer, which runs the device's fsyncs. The syncer
// identifies jobs by pointer, so concurrent flush requests for one log are coalesced.
type flushJob struct {
	l *Log
	// unindexedAt is flushGroup.begun after the latest write to Log.unindexed. Log.mu protects it.
	unindexedAt int64
}

// Flush makes everything appended before the call durable.
func (j *flushJob) Flush() error {
	_, err := j.flush()
	return err
}

// Flush asynchronously makes everything appended before the call durable. A small amount of data
// goes to the commit journal, and anything else is synced in place. The first argument is true for
// a background flush that no producer waits for (syncer.Behind), which never uses the journal.
//
// The done callback is called once with the offset below which the log is durable, and must not
// block. It runs on the goroutine that did the I/O, or on the calling goroutine if there is nothing
// to flush.
func (l *Log) Flush(behind bool, done func(flushedEnd int64, err error)) {
	if err := l.usable(); err != nil {
		done(l.FlushedEnd(), err)
		return
	}
	if !l.needsFlush() {
		done(l.FlushedEnd(), nil)
		return
	}
	if behind {
		l.journal.flushDirectly(syncer.Behind, done)
	} else if !l.dir.Journal.submit(flushRequest{l, done}) {
		l.journal.flushDirectly(syncer.Log, done)
	}
}

func (s *logJournal) flushDirectly(class syncer.Class, done func(flushedEnd int64, err error)) {
	l := s.log
	l.dir.syncer.Submit(class, &l.job, func(err error) {
		done(l.FlushedEnd(), err)
	})
}

func (l *Log) needsFlush() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.flushedEnd.Load() < l.view.end || len(l.dirty) > 0 && l.journal.needsSync() || len(l.dirtyNames) > 0 || l.dirtyDir || l.dirtyRoot
}

// requestFlush starts a flush if too much data is unflushed or a segment was rolled. It matters for
// topics whose producers do not wait for flushes.
func (l *Log) requestFlush(sealed bool) {
	l.mu.Lock()
	due := sealed || l.unflushed >= l.cfg.UnflushedBytesMax
	l.mu.Unlock()
	if due && l.requested.CompareAndSwap(false, true) {
		l.dir.syncer.Submit(syncer.Log, &l.job, func(error) { l.requested.Store(false) })
	}
}

// flush syncs the dirty segments in order, then the other dirty files, then the directories. It
// runs on the syncer's goroutines, or on the goroutine that writes the log.
func (j *flushJob) flush() (int64, error) {
	p, err := j.begin()
	if err == nil {
		err = j.end(&p, j.l.syncAll(p.segments, p.names, p.dir, p.root))
	}
	return j.l.FlushedEnd(), err
}

// pendingFlush is what a flush must sync, and what is durable afterwards.
type pendingFlush struct {
	segments  []dirtySegment
	names     []string
	dir, root bool
	end       location
	cuts      int
	bytes     int64
}

// begin takes the log's unsynced changes. Unless it fails, it keeps other flushes of the log out until
// the caller has synced those changes and called end.
func (j *flushJob) begin() (pendingFlush, error) {
	l := j.l
	l.flushing.Lock()
	l.journal.writing.Lock()
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.dir.Failed()
	if err == nil && l.deleted {
		err = fmt.Errorf("flush %v: %w", l.tp, ErrClosed)
	}
	if err != nil {
		j.unlock()
		return pendingFlush{}, err
	}
	p := pendingFlush{
		segments: l.dirty, names: l.dirtyNames, dir: l.dirtyDir, root: l.dirtyRoot,
		end:  location{files: l.view.segs[len(l.view.segs)-1].files, offset: l.view.end, position: l.view.tail.size},
		cuts: l.view.cuts, bytes: l.unflushed,
	}
	l.dirty, l.dirtyNames, l.dirtyDir, l.dirtyRoot, l.unflushed = nil, nil, false, false, 0
	return p, nil
}

// end completes a flush, given the result of its syncs.
func (j *flushJob) end(p *pendingFlush, err error) error {
	defer j.unlock()
	l := j.l
	for _, s := range p.segments {
		s.handle.Release()
	}
	if isGone(err) && l.isDeleted() {
		return fmt.Errorf("flush %v: %w", l.tp, ErrClosed)
	}
	if err != nil {
		return l.dir.fail(fmt.Sprintf("flush %v", l.tp), err)
	}
	l.mu.Lock()
	if l.view.cuts == p.cuts && p.end.offset > l.journal.synced {
		l.flushedEnd.Store(p.end.offset)
		l.durableEnd = p.end
		l.journal.synced, l.journal.writtenBack = p.end.offset, p.end.position&^(writeBehindBytes-1)
	}
	l.mu.Unlock()
	l.dir.flushed(p.bytes)
	return nil
}

func (j *flushJob) unlock() {
	j.l.journal.writing.Unlock()
	j.l.flushing.Unlock()
}

func (l *Log) syncAll(segments []dirtySegment, names []string, dir, root bool) error {
	for _, s := range segments {
		if s.files.gone.Load() {
			continue
		}
		if err := s.handle.File().Sync(); err != nil {
			return err
		}
	}
	for _, name := range names {
		if err := l.syncName(name); err != nil {
			return err
		}
	}
	if dir {
		if err := syncDir(l.dir.fs, l.path); err != nil {
			return err
		}
	}
	if root {
		return syncDir(l.dir.fs, l.dir.cfg.Path)
	}
	return nil
}

// syncName syncs a file by name. A missing file is not an error.
func (l *Log) syncName(name string) error {
	f, err := l.dir.fs.Open(name, vfs.ReadWrite)
	if isGone(err) {
		return nil
	}
	if err != nil {
		return err
	}
	err = synced(f.Sync())
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	return err
}

// syncIndexes syncs the index files written since the last call, and the leader-epoch checkpoint,
// so that the recovery point may advance to the end offset. The caller holds l.indexing.
//
// Leader epochs without records are left out of the checkpoint. Every partition has such an epoch
// after a restart, and saving it would cost a write for each idle partition.
//
// A write that fails for lack of space is retried by the next call; a failed sync is never retried.
func (l *Log) syncIndexes(end int64) error {
	l.mu.Lock()
	if l.dir.group.covers(l) {
		l.unindexed = nil
	}
	files, known := l.unindexed, l.view.epochs.cutEnd(end)
	unsaved, more := l.unsaved && !(l.hasEpochs && slices.Equal(known, l.saved)), l.unsaved && len(known) < len(l.view.epochs)
	unsyncedTopicID, unsyncedSnapshot := l.unsyncedTopicID, l.unsyncedSnapshot
	l.unindexed, l.unsaved, l.unsyncedTopicID, l.unsyncedSnapshot = nil, more, false, ""
	deleted := l.deleted
	l.mu.Unlock()
	if deleted {
		return nil
	}
	err := l.syncIndexFiles(files)
	if err == nil && unsyncedTopicID {
		err = l.syncName(l.path + "/" + namePartition)
	}
	if err == nil && unsyncedSnapshot != "" {
		err = l.syncName(unsyncedSnapshot)
	}
	if err == nil && unsaved {
		err = l.dir.retryWithBallast(func() error { return writeFile(l.dir.fs, l.path+"/"+nameEpochs, known.encode()) })
		if isGone(err) && l.isDeleted() {
			err = nil
		}
	}
	if err == nil && (len(files) > 0 || unsaved || unsyncedTopicID || unsyncedSnapshot != "") {
		err = syncDir(l.dir.fs, l.path)
		if isGone(err) && l.isDeleted() {
			err = nil
		}
	}
	if err != nil {
		l.mu.Lock()
		l.unindexed = append(files, l.unindexed...)
		l.unsaved, l.unsyncedTopicID = l.unsaved || unsaved, l.unsyncedTopicID || unsyncedTopicID
		if l.unsyncedSnapshot == "" {
			// Sync the producer snapshot again in the next call, unless a newer snapshot has taken
			// its place in the meantime.
			l.unsyncedSnapshot = unsyncedSnapshot
		}
		l.mu.Unlock()
		return l.dir.check(fmt.Sprintf("sync indexes of %v", l.tp), err)
	}
	if unsaved {
		l.saved, l.hasEpochs = known, true
	}
	return nil
}

func (l *Log) isDeleted() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.deleted
}

func (l *Log) syncIndexFiles(files []*segmentFiles) error {
	for _, f := range files {
		for _, suffix := range [...]string{suffixIndex, suffixTime, suffixTxnSum, suffixTxn} {
			if f.gone.Load() {
				break
			}
			if err := l.syncName(f.name(suffix)); err != nil {
				return err
			}
		}
	}
	return nil
}
