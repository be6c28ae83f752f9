package seglog

import (
	"errors"
	"fmt"

	"cairn/engine/storage/journal"
	"cairn/platform/observe"
	"cairn/platform/syncer"
)

// journaledLogsPerOpenFile bounds the number of logs in both journal files together, as a multiple
// of Limits.OpenFilesMax. Each such log keeps its segment open until the segment is synced, and the
// file cache lets only twice as many files be in use.
const journaledLogsPerOpenFile = 4

// journalCounters are the metrics of a commit journal.
type journalCounters struct {
	commits, entries, bytes, written, checkpoints, backoffs *observe.Counter
}

func newJournalCounters(metrics *observe.Metrics, dir string) journalCounters {
	return journalCounters{
		commits:     metrics.Counter("cairn_journal_commits_total", "dir", dir),
		entries:     metrics.Counter("cairn_journal_entries_total", "dir", dir),
		bytes:       metrics.Counter("cairn_journal_batch_bytes_total", "dir", dir),
		written:     metrics.Counter("cairn_journal_written_bytes_total", "dir", dir),
		checkpoints: metrics.Counter("cairn_journal_checkpoints_total", "dir", dir),
		backoffs:    metrics.Counter("cairn_journal_backoffs_total", "dir", dir),
	}
}

// flushRequest is a call of Log.Flush that waits for a commit.
type flushRequest struct {
	log  *Log
	done func(flushedEnd int64, err error)
}

// submit queues a flush for the next commit. It returns false if the log must be flushed directly.
func (j *Journal) submit(r flushRequest) bool {
	if j.inbox == nil || j.d.refuses.Load() {
		return false
	}
	l := r.log
	l.mu.Lock()
	from, ok := l.journal.journalable()
	bytes, small := l.view.tail.size-from, l.unflushed <= int64(j.d.cfg.Limits.JournalEntryBytesMax)
	records := l.view.end - l.FlushedEnd()
	l.mu.Unlock()
	switch {
	case !j.active.Load():
		// A small flush counts even if it could not have been journaled, as in a new partition.
		if small && j.misses.Add(1) == missesBeforeJournal {
			j.post(commitMessage{kind: wanted})
		}
		return false
	case !ok || !l.journal.queued.CompareAndSwap(false, true):
		return false
	}
	j.post(commitMessage{kind: requested, request: r, bytes: bytes, records: records, accompanied: l.journal.accompanied.Load()})
	return true
}

// journalable reports whether journaling the active segment from the returned position on would make
// the whole log durable. That needs everything before the position to be durable already, including
// the segment's name. The caller holds l.mu.
func (s *logJournal) journalable() (from int64, ok bool) {
	l := s.log
	from, limit := l.durableEnd.position, int64(l.dir.cfg.Limits.JournalEntryBytesMax)
	if l.dir.cfg.bugs[JournalAfterGap] {
		from = max(from, l.view.tail.size-limit)
	}
	return from, !l.deleted && !s.needsSync() && l.view.tail.size-from <= limit
}

// needsSync reports whether the log has changes that the journal cannot hold: a new segment, a
// truncation, or other files. The caller holds l.mu.
func (s *logJournal) needsSync() bool {
	l := s.log
	return l.durableEnd.files != l.view.segs[len(l.view.segs)-1].files || len(l.dirtyNames) > 0 || l.dirtyDir || l.dirtyRoot
}

// appended tells the committer that a waiting flush request has grown.
func (j *Journal) appended(l *Log, info AppendInfo) {
	if j.pacing.Load() && l.journal.queued.Load() {
		j.post(commitMessage{kind: grew, request: flushRequest{log: l}, bytes: int64(info.Bytes), records: info.LastOffset - info.FirstOffset + 1})
	}
}

// commitResult is what the committer learns from a commit.
type commitResult struct {
	entries  int
	left     []flushRequest // requests for which the frame had no space
	due      []*Log         // logs that have enough dirty pages for write-behind
	halfFull bool
}

// staged is a log whose records are in the frame. Its flushing mutex is held until the commit ends,
// which keeps out direct flushes and barriers.
type staged struct {
	flushRequest
	end location
}

// errDirect and errNoSpace say why a log's records were not added to a frame.
var (
	errDirect  = errors.New("the log must be flushed directly")
	errNoSpace = errors.New("the frame is full")
)

// commit makes the requested logs durable with one frame, and completes the requests. A log that
// cannot be journaled is passed on to the syncer. The last argument enables write-behind.
func (j *Journal) commit(requests []flushRequest, writeBehind bool) (result commitResult) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.closed {
		refuse(requests)
		return result
	}
	frame := j.files.NewFrame()
	defer func() { frame.Release() }()
	all := make([]staged, 0, len(requests))
	for i, r := range requests {
		s, err := j.stage(frame, r)
		if errors.Is(err, errNoSpace) && len(all) == 0 && j.switchFiles() {
			frame.Release()
			frame = j.files.NewFrame()
			s, err = j.stage(frame, r)
		}
		if errors.Is(err, errNoSpace) && len(all) > 0 {
			result.left = requests[i:]
			break
		}
		if errors.Is(err, errNoSpace) {
			j.overflows.Add(1)
		}
		if r.log.journal.queued.Store(false); err != nil {
			r.log.journal.flushDirectly(syncer.Log, r.done)
			continue
		}
		all = append(all, s)
	}
	result.entries, j.left = len(all), result.left
	if len(all) > 0 {
		result.due = j.complete(all, j.write(frame), writeBehind)
	}
	result.halfFull = j.files.HalfFull()
	return result
}

// refuse completes the requests that are still queued with ErrClosed.
func refuse(requests []flushRequest) {
	for _, r := range requests {
		if r.log.journal.queued.CompareAndSwap(true, false) {
			r.done(r.log.FlushedEnd(), fmt.Errorf("flush %v: %w", r.log.tp, ErrClosed))
		}
	}
}

// stage adds a log's records after its durable end to the frame. It reads them back from the page
// cache, so that appends need not keep a copy.
func (j *Journal) stage(frame *journal.Frame, r flushRequest) (s staged, err error) {
	l := r.log
	if !l.flushing.TryLock() {
		return s, errDirect // a direct flush is running, and the log's state depends on its result
	}
	defer func() {
		if err != nil {
			l.flushing.Unlock()
		}
	}()
	l.mu.Lock()
	from, ok := l.journal.journalable()
	s = staged{r, location{files: l.durableEnd.files, offset: l.view.end, position: l.view.tail.size}}
	to := journal.Target{Partition: journal.Partition(l.tp), TopicID: l.id, Base: l.view.tail.base, Position: from}
	l.mu.Unlock()
	n := s.end.position - from
	crowded := len(j.current)+len(j.previous) >= journaledLogsPerOpenFile*j.d.cfg.Limits.OpenFilesMax && !j.holds(l.tp)
	switch {
	case !ok || n == 0 || crowded || j.d.Failed() != nil:
		return s, errDirect
	case !frame.Fits(l.tp.Topic, n):
		return s, errNoSpace
	}
	h, err := s.end.files.open(suffixLog)
	if err != nil {
		return s, errDirect
	}
	defer h.Release()
	if err := frame.Append(to, int(n), func(b []byte) error { return readFull(h.File(), b, from) }); err != nil {
		return s, errDirect
	}
	// Record the entry before the write, because even a failed write may be replayed.
	j.current[l.tp] = journaledLog{l, s.end.offset}
	j.bytes.Add(int(n))
	return s, nil
}

// write commits a frame. The caller holds j.mu.
func (j *Journal) write(frame *journal.Frame) error {
	n, err := j.files.Commit(frame)
	if err != nil {
		return j.check("write the commit journal", err)
	}
	j.commits.Inc()
	j.entries.Add(frame.Entries())
	j.written.Add(n)
	return nil
}

// complete advances the durable ends of the staged logs, given the result of the write. It returns
// the logs that are due for write-behind.
func (j *Journal) complete(all []staged, err error, writeBehind bool) (due []*Log) {
	for _, s := range all {
		l := s.log
		if err == nil {
			l.mu.Lock()
			l.flushedEnd.Store(s.end.offset)
			l.durableEnd = s.end
			if writeBehind && !l.journal.due && s.end.position&^(writeBehindBytes-1) > l.journal.writtenBack {
				l.journal.due, due = true, append(due, l)
			}
			l.mu.Unlock()
		}
		l.flushing.Unlock()
		if errors.Is(err, ErrFull) {
			l.journal.flushDirectly(syncer.Log, s.done)
		} else {
			s.done(l.FlushedEnd(), err)
		}
	}
	return due
}
