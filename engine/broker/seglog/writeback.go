package seglog

import (
	"errors"
	"fmt"
	"slices"

	"cairn/platform/vfs"
)

const (
	// writeBehindBytes is the unit in which journaled records are written to their segment in the
	// background. Otherwise the kernel would write all segments in one burst, and stall the commits.
	writeBehindBytes = 16 << 10
	// checkpointGroup is how many logs a journal checkpoint writes back before it syncs them. The
	// first sync commits the file system's metadata for the whole group, which makes the others
	// cheap. A larger group would give the logs more time to grow again.
	checkpointGroup = 16
)

type taskKind uint8

const (
	startTask       taskKind = iota // create and open the journal
	switchTask                      // start the other file, although the current one is not full
	writeBehindTask                 // write the full pages of a log
	writeAllTask                    // write all pages of a log
	syncTask                        // sync a log
	retireTask                      // free a journal file
)

// task is one step of background I/O, short enough that a commit can wait for it.
type task struct {
	kind taskKind
	journaledLog
	generation uint64 // of the file to retire
}

// checkpointTasks lists the steps of a journal checkpoint, which frees a full file.
func checkpointTasks(logs []journaledLog, generation uint64) (tasks []task) {
	for group := range slices.Chunk(logs, checkpointGroup) {
		for _, kind := range [...]taskKind{writeAllTask, syncTask} {
			for _, x := range group {
				tasks = append(tasks, task{kind: kind, journaledLog: x})
			}
		}
	}
	return append(tasks, task{kind: retireTask, generation: generation})
}

// run does a task, and reports whether it is finished.
func (j *Journal) run(t task) (finished bool, err error) {
	j.working.Lock()
	defer j.working.Unlock()
	if j.closed {
		return true, nil
	}
	switch t.kind {
	case startTask:
		if finished, err = j.start(); finished {
			j.d.log.Info("started the commit journal", "bytes", 2*j.cfg.FileBytes)
		}
		return finished, err
	case switchTask:
		j.mu.Lock()
		defer j.mu.Unlock()
		j.switchFiles()
	case writeBehindTask, writeAllTask:
		err = t.log.journal.writeBack(t.kind == writeAllTask)
	case syncTask:
		if !j.d.cfg.bugs[RetireBeforeSync] {
			err = t.log.journal.syncTo(t.end)
		}
	case retireTask:
		err = j.finishCheckpoint(t.generation)
	}
	return err == nil, err
}

// finishCheckpoint retires a file, unless a barrier has done that already. It then has the recovery
// points advanced, since the logs have just been synced.
func (j *Journal) finishCheckpoint(generation uint64) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.files.Generation() != generation+1 {
		return nil
	}
	if err := j.retirePrevious(); err != nil {
		return err
	}
	j.d.Checkpoint(nil)
	return nil
}

// syncTo syncs the log's segments, unless they are durable up to the end offset already. A log that
// is closed has been synced, and a log that is deleted need not be.
func (s *logJournal) syncTo(end int64) error {
	l := s.log
	l.mu.Lock()
	synced := s.synced >= end
	l.mu.Unlock()
	if synced {
		return nil
	}
	if _, err := l.job.flush(); !errors.Is(err, ErrClosed) {
		return err
	}
	return nil
}

// writeBack writes journaled records of the active segment to the device, without making them
// durable. Unless all is true, it leaves out the end of the segment, which is still growing.
func (s *logJournal) writeBack(all bool) error {
	l := s.log
	s.writing.Lock()
	defer s.writing.Unlock()
	l.mu.Lock()
	files, from, to := l.hint.files, s.writtenBack, l.hint.position&^(writeBehindBytes-1)
	clean := l.deleted || files == nil || s.synced >= l.hint.offset
	s.writtenBack, s.due = max(from, to), s.due && all
	l.mu.Unlock()
	if all {
		to = from // a length of 0 means the rest of the file
	}
	if clean || !all && to <= from {
		return nil
	}
	h, err := files.open(suffixLog)
	if err != nil {
		return nil // the segment is gone, or the next sync does the work
	}
	defer h.Release()
	if err := vfs.WriteBack(h.File(), from, to-from); err != nil {
		return l.dir.fail(fmt.Sprintf("write back %v", l.tp), err)
	}
	return nil
}
