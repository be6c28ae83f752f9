package seglog

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"cairn/engine/kafka/batch"
	"cairn/platform/clock"
	"cairn/platform/vfs"
)

// pendingEntriesMax is how many index entries are buffered in memory before they are written
// together.
const pendingEntriesMax = 64

// Log is one partition's log. Its methods must all be called from one goroutine, which owns the
// log, unless they are documented as safe for concurrent use.
type Log struct {
	dir  *Dir
	tp   TopicPartition
	id   ID
	path string
	cfg  Config
	job  flushJob

	journal logJournal

	// Accessed only by the goroutine that owns the log.
	tail     tail
	active   *segmentFiles
	writer   *vfs.Handle // handle of the active .log file; nil while the log is idle
	age      segmentAge
	recovery Recovery
	markers  markerSpace
	preallocation
	gapFiles
	snapshotFiles
	closed bool

	// Recent tracks the recently appended records, which are served without verification.
	Recent Recent

	// highWatermark is the value for the next checkpoint, or -1 if it is not set yet.
	highWatermark atomic.Int64
	flushedEnd    atomic.Int64
	cleaned       atomic.Int64 // first offset that was never compacted
	requested     atomic.Bool  // a flush started by requestFlush is in flight

	// indexing is held while the files that a checkpoint depends on are synced: indexes, leader
	// epochs and the topic id. It protects saved (the content of the leader-epoch checkpoint) and
	// hasEpochs (whether that file exists). mu may be taken while indexing is held.
	indexing  sync.Mutex
	saved     epochs
	hasEpochs bool

	// flushing serializes flushes, so that one flush has made its data durable before the next
	// flush starts. A commit of the journal holds it too. mu may be taken while flushing is held.
	flushing sync.Mutex

	// mu protects the fields below, which the writing goroutine shares with readers and flushes.
	// Code that holds mu calls nothing but the open-file cache.
	mu         sync.Mutex
	view       View // changed only by the writing goroutine, which may read it without mu
	durableEnd location
	// dirty lists the segments with unsynced data, oldest first. Each entry keeps the file open
	// until it is synced, because the kernel might not report a failed write-back to a file
	// descriptor that was opened later.
	dirty      []dirtySegment
	dirtyNames []string // other files with unflushed data
	dirtyDir   bool     // names were created or removed in the partition's directory
	dirtyRoot  bool     // the partition's directory itself is new
	// unindexed lists the segments whose index files have unsynced writes. The recovery point
	// cannot pass them until they are synced.
	unindexed       []*segmentFiles
	unsaved         bool // leader epochs have changed since their checkpoint was written
	unsyncedTopicID bool // partition.metadata must be synced before a checkpoint lists the log
	// unsyncedSnapshot is the path of the producer snapshot that holds the state of deleted
	// segments, or empty. The snapshot must be synced before the new log start offset is
	// checkpointed.
	unsyncedSnapshot string
	unflushed        int64 // bytes appended and not synced in their segments
	recoveryPoint    int64 // the recovery point as stored on disk
	deleted          bool
}

// segmentAge holds what segment.ms needs to know about the active segment.
type segmentAge struct {
	created int64 // creation time in Unix milliseconds; 0 if unknown
	jitter  int64 // milliseconds subtracted from segment.ms
}

type dirtySegment struct {
	files  *segmentFiles
	handle *vfs.Handle
}

// AppendInfo describes the result of an append.
type AppendInfo struct {
	FirstOffset, LastOffset int64
	MaxTimestamp            int64 // highest timestamp of the batches, in Unix milliseconds
	Bytes                   int
	Rolled                  bool // a new segment was started
	// StateDue asks the caller to call SaveProducerState at the log end offset. It is set if a lot
	// of data was appended since the last producer snapshot, or if a segment was rolled without a
	// snapshot.
	StateDue bool
}

// TopicPartition returns the log's name. It is safe for concurrent use.
func (l *Log) TopicPartition() TopicPartition { return l.tp }

// TopicID returns the id in partition.metadata, or zero if that file is missing. It is safe for
// concurrent use.
func (l *Log) TopicID() ID { return l.id }

// Config returns the current settings.
func (l *Log) Config() Config { return l.cfg }

// SetConfig changes the settings from the next append on.
func (l *Log) SetConfig(cfg Config) error {
	if err := cfg.Validate(); err != nil {
		return fmt.Errorf("settings of %v: %w", l.tp, err)
	}
	l.cfg = cfg
	l.mu.Lock()
	l.view.configure(cfg)
	l.mu.Unlock()
	return nil
}

// location is an offset with its position in a segment.
type location struct {
	files            *segmentFiles
	offset, position int64
}

// View returns a snapshot of the log. It is safe for concurrent use.
func (l *Log) View() View {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.view
}

// FlushedEnd returns the offset below which the log is durable. It is safe for concurrent use.
func (l *Log) FlushedEnd() int64 { return l.flushedEnd.Load() }

// SetHighWatermark sets the value that the next checkpoint writes to replication-offset-checkpoint.
// It is safe for concurrent use.
func (l *Log) SetHighWatermark(offset int64) { l.highWatermark.Store(offset) }

// Cleaned returns the offset below which the log has been compacted, or 0 if it never was. The
// offset may be below the log start offset. It is safe for concurrent use.
func (l *Log) Cleaned() int64 { return l.cleaned.Load() }

// SetCleaned marks the log in view v as compacted below offset. The next checkpoint writes the
// offset to cleaner-offset-checkpoint. If the log was truncated after v was taken, it may now hold
// different records, so SetCleaned changes nothing and returns ErrOutOfRange.
func (l *Log) SetCleaned(v View, offset int64) error {
	if v.Cut() {
		return fmt.Errorf("mark %v as compacted below offset %d: %w", l.tp, offset, ErrOutOfRange)
	}
	l.cleaned.Store(offset)
	return nil
}

func (l *Log) usable() error {
	if l.closed {
		return fmt.Errorf("%v: %w", l.tp, ErrClosed)
	}
	return l.dir.Failed()
}

// Append writes one or more complete batches whose offsets are already assigned. The offsets must
// ascend and start at or beyond the log end offset; gaps occur when a follower replicates a
// compacted log. b is not retained.
//
// The append is a single pwrite unless it crosses into a new segment. After an error, nothing of
// the failed write is visible or left in the file, and the AppendInfo describes what was written to
// earlier segments. Nothing is durable before a Flush. Errors: ErrFull, ErrInvalid, ErrFailed,
// ErrClosed.
func (l *Log) Append(now clock.Now, b []byte) (AppendInfo, error) { return l.append(now, b, false) }

func (l *Log) append(now clock.Now, b []byte, inSync bool) (info AppendInfo, err error) {
	defer func() {
		err = cmp.Or(l.relieve(), err)
		if errors.Is(err, ErrFull) && !errors.Is(err, errSegmentLimit) {
			l.dir.Refusals.add(now.Mono, l.dir.cfg.OnFull)
		}
	}()
	info = AppendInfo{FirstOffset: -1, LastOffset: -1, MaxTimestamp: batch.NoTimestamp}
	if err := l.usable(); err != nil {
		return info, err
	}
	gap, err := l.checkAppend(b)
	if err != nil {
		return info, fmt.Errorf("append %v at offset %d: %w", l.tp, l.tail.next, err)
	}
	leeway, err := l.markers.admit(b, inSync)
	if err == nil {
		l.adjoining.beforeAppend(l)
		err = l.gapless.beforeAppend(l, gap)
	}
	if err != nil {
		return info, fmt.Errorf("append %v at offset %d: %w", l.tp, l.tail.next, err)
	}
	l.journal.accompanied.Store(l.dir.Journal.transforms.recognize(l, b))
	l.growth.add(now.Mono, len(b))
	for len(b) > 0 {
		run := l.fitting(b, now)
		if run == 0 {
			run, err = l.markers.rollOrStay(b, now, &info)
		}
		if err == nil {
			err = l.markers.writeWithBallast(b[:run], &info)
		}
		if err != nil {
			return info, fmt.Errorf("append %v at offset %d: %w", l.tp, l.tail.next, err)
		}
		if b = b[run:]; leeway {
			l.dir.leeway.Add(int64(run))
		}
	}
	info.StateDue = info.StateDue || l.sinceSave >= l.dir.cfg.Limits.DirtyBytesMax/2
	l.requestFlush(info.Rolled)
	l.dir.Journal.appended(l, info)
	return info, nil
}

// checkAppend rejects incomplete or out-of-order batches, and reports whether they skip an offset.
func (l *Log) checkAppend(b []byte) (gap bool, err error) {
	next := l.tail.next
	s := batch.Scan(b)
	for s.Next() {
		h := s.Header()
		if h.BaseOffset < next {
			return false, fmt.Errorf("%w: the batch at offset %d starts below the log end offset %d", ErrInvalid, h.BaseOffset, next)
		}
		gap, next = gap || h.BaseOffset > next, h.NextOffset()
	}
	if s.Err() != nil {
		return false, fmt.Errorf("%w: %w", ErrInvalid, s.Err())
	}
	if s.Tail() != 0 || len(b) == 0 {
		return false, fmt.Errorf("%w: the last %d of %d bytes are not a complete batch", ErrInvalid, s.Tail(), len(b))
	}
	return gap, nil
}

// fitting returns how many bytes of b, in whole batches, fit in the active segment before it must
// be rolled (LogSegment.shouldRoll).
func (l *Log) fitting(b []byte, now clock.Now) int {
	s := batch.Scan(b)
	n := 0
	for s.Next() {
		h := s.Header()
		if !l.Takes(h, n, now) {
			return n
		}
		n += h.Size()
	}
	return n
}

// Takes reports whether the batch with header h fits in the active segment. The second argument is
// the number of bytes that will be appended ahead of the batch. If the batch does not fit, Append
// rolls a new segment for it.
func (l *Log) Takes(h *batch.Header, behind int, now clock.Now) bool {
	size := l.tail.size + int64(behind)
	return l.tail.fits(h.LastOffset()) && (size == 0 || size+int64(h.Size()) <= l.dir.share(l.cfg.SegmentBytes) &&
		!l.tail.full(l.cfg.IndexBytes) && (behind > 0 || !l.old(h.MaxTimestamp, now)))
}

// Portion returns how many leading bytes of b Append would write to a single segment. That is the
// size of the whole batches that fit in the active segment. If no batch fits, it is the size of the
// first batch, for which Append rolls a new segment.
func (l *Log) Portion(b []byte, now clock.Now) int {
	n := l.fitting(b, now)
	if s := batch.Scan(b); n == 0 && s.Next() {
		n = s.Header().Size()
	}
	if markers := leadingMarkers(b[:n]); markers > 0 && l.dir.refuses.Load() {
		return markers // disk full: transaction markers may use reserved space, later records may not
	}
	return n
}

// old reports whether the active segment is older than segment.ms. It compares record timestamps,
// or uses the local clock if the records have none.
func (l *Log) old(timestamp int64, now clock.Now) bool {
	if l.cfg.SegmentAge <= 0 {
		return false
	}
	age := max(l.cfg.SegmentAge.Milliseconds()-l.age.jitter, 1)
	if nowMs := now.UnixMilli(); l.tail.first > nowMs+FutureTolerance.Milliseconds() && now.Age(l.tail.first) > 0 {
		// The time has stepped back, so later timestamps may not reach the first one for years.
		return l.age.created > nowMs || nowMs-l.age.created > age
	}
	if l.tail.first >= 0 {
		return timestamp-l.tail.first > age
	}
	return l.age.created > 0 && now.UnixMilli()-l.age.created > age
}

// write appends batches that fit the active segment and publishes them.
func (l *Log) write(b []byte, info *AppendInfo) error {
	markers := leadingMarkers(b) == len(b)
	if len(l.tail.index) >= pendingEntriesMax {
		if err := l.writeIndexes(); err != nil && !(markers && errors.Is(err, ErrFull)) {
			return err
		}
	}
	if err := l.openWriter(); err != nil {
		return err
	}
	f := l.writer.File()
	l.preallocate(f, l.tail.size+int64(len(b)))
	if err := l.markers.hold(b); err != nil && !l.markers.endsTransactions(b) {
		return l.dir.check("reserve space for transaction markers", err)
	}
	if _, err := f.WriteAt(b, l.tail.size); err != nil {
		return l.undoAppend(f, err)
	}
	if l.gapless.appendsGap {
		if err := l.active.recordOffsets(l, b); err != nil {
			return l.undoAppend(f, err)
		}
	}
	newEpochs := l.view.epochs
	s := batch.Scan(b)
	for s.Next() {
		h := s.Header()
		l.tail.add(h, l.cfg.IndexInterval)
		// the log start offset may be inside the first batch
		newEpochs = newEpochs.assign(h.LeaderEpoch, max(h.BaseOffset, l.view.start))
		if info.FirstOffset < 0 {
			info.FirstOffset = h.BaseOffset
		}
		info.LastOffset = h.LastOffset()
		info.MaxTimestamp = max(info.MaxTimestamp, h.MaxTimestamp)
	}
	info.Bytes += len(b)
	l.sinceSave += int64(len(b))

	l.mu.Lock()
	defer l.mu.Unlock()
	l.unflushed += int64(len(b))
	if len(newEpochs) != len(l.view.epochs) || newEpochs.latest() != l.view.epochs.latest() {
		l.view.epochs, l.unsaved = newEpochs, true
	}
	l.publishTail()
	return l.markDirty(l.active)
}

// undoAppend truncates whatever a failed append wrote, and syncs the truncation before anything
// else is written there. Without the sync, a power failure could bring the failed append back in
// place of a later append. The followers would then have different records at the same offsets and
// leader epoch, and could not detect that.
func (l *Log) undoAppend(f vfs.File, cause error) error {
	err := l.dir.check("append", cause)
	if l.dir.Failed() != nil {
		return err
	}
	l.reserved, l.markers.end = 0, 0
	size, cutErr := f.Size()
	if cutErr == nil && size > l.tail.size {
		if cutErr = f.Truncate(l.tail.size); cutErr == nil {
			cutErr = f.Sync()
		}
	}
	if cutErr != nil {
		return l.dir.fail("truncate after a failed append", cutErr)
	}
	return err
}

func (l *Log) openWriter() error {
	if l.writer != nil {
		return nil
	}
	h, err := l.active.open(suffixLog)
	if err != nil {
		return l.dir.check("open segment", err)
	}
	l.writer = h
	return nil
}

// publishTail makes the active segment's current state visible to new views. The caller holds l.mu.
func (l *Log) publishTail() {
	l.view.tail = l.tail
	l.view.end = l.tail.next
}

// markDirty adds a segment to those that the next flush syncs. If it cannot open the file, it fails
// the log directory: the data is already written, and the next flush would otherwise report it as
// durable without syncing it. The caller holds l.mu.
func (l *Log) markDirty(files *segmentFiles) error {
	for i := range l.dirty {
		if l.dirty[i].files == files {
			return nil
		}
	}
	h, err := files.open(suffixLog)
	if err != nil {
		return l.dir.fail("open "+files.logName+" to flush it", err)
	}
	l.dirty = append(l.dirty, dirtySegment{files, h})
	return nil
}

// markUnindexed notes that a segment's index files have bytes to be synced. It follows the write.
func (l *Log) markUnindexed(files *segmentFiles) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.job.unindexedAt = l.dir.group.begun.Load()
	for _, f := range l.unindexed {
		if f == files {
			return
		}
	}
	l.unindexed = append(l.unindexed, files)
}

// writeIndexes writes the buffered index entries and aborted transactions to their files. The time
// index is written first, so that an offset index entry on disk implies that the time entries up to
// it are written. After ErrFull the entries stay buffered.
func (l *Log) writeIndexes() error {
	// Ignore a corrupt transaction index here: the log's repair rebuilds it.
	if err := l.writeAborted(); err != nil && !errors.Is(err, ErrCorrupt) {
		return err
	}
	if len(l.tail.index) == 0 && len(l.tail.times) == 0 {
		return nil
	}
	if err := l.dir.retryWithBallast(func() error { return writeTail(l.active, &l.tail) }); err != nil {
		return l.dir.check("write index", err)
	}
	l.markUnindexed(l.active)
	l.mu.Lock()
	l.publishTail()
	l.mu.Unlock()
	return nil
}

// writeTail appends a segment's buffered index entries to its index files.
func writeTail(files *segmentFiles, t *tail) error {
	if n := len(t.times); n > 0 {
		if err := writeEntries(files, suffixTime, t.pendingTimes(), t.timesOnDisk*timeEntrySize); err != nil {
			return err
		}
		t.timesOnDisk += int64(n)
		t.times = nil
	}
	if n := len(t.index); n > 0 {
		if err := writeEntries(files, suffixIndex, t.pendingIndex(), t.indexOnDisk*indexEntrySize); err != nil {
			return err
		}
		t.indexOnDisk += int64(n)
		t.index = nil
	}
	return nil
}

// writeEntries writes b to an index file at the given position. After an error it truncates the
// file back to that position.
func writeEntries(files *segmentFiles, suffix string, b []byte, at int64) error {
	h, err := files.open(suffix)
	if err != nil {
		return err
	}
	defer h.Release()
	if _, err := h.File().WriteAt(b, at); err != nil {
		_ = h.File().Truncate(at)
		return err
	}
	return nil
}

// AssignLeaderEpoch sets the start offset of a leader epoch. An epoch that is not above the latest
// is ignored. Append assigns the epochs of its batches automatically.
func (l *Log) AssignLeaderEpoch(epoch int32, offset int64) error {
	if err := l.usable(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	changed := l.view.epochs.assign(epoch, offset)
	if changed.latest() != l.view.epochs.latest() {
		l.view.epochs, l.unsaved = changed, true
	}
	return nil
}

// DropEmptyEpochs drops the leader epochs that have no records, because they start at the log end
// offset. A leader that becomes a follower calls it, since the records it replicates next may have
// an older epoch.
func (l *Log) DropEmptyEpochs() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if cut := l.view.epochs.cutEnd(l.view.end); len(cut) != len(l.view.epochs) {
		l.view.epochs, l.unsaved = cut, true
	}
}
