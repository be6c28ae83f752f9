package seglog

import (
	"fmt"
	"slices"

	"cairn/platform/vfs"
)

const (
	// writeBehindBytes is the unit in which journaled records are written to their segment in the
	// background. Otherwise the kernel would write all segments in one burst, and stall the commits.
	writeBehindBytes = 16 << 10
	// checkpointGroup is how many logs a journal checkpoint writes back before it syncs them, and
	// checkpointLanes is how many of those it syncs at once. Both reduce the number of file system
	// commits, each of which writes the inodes of all segments that have grown since the last one.
	checkpointGroup = 64
	checkpointLanes = 16
)

type taskKind uint8

const (
	startTask       taskKind = iota // create and open the journal
	switchTask                      // start the other file, although the current one is not full
	writeBehindTask                 // write the full pages of a log
	writeAllTask                    // write all pages of some logs
	syncTask                        // sync some logs
	retireTask                      // free a journal file
	pointsTask                      // advance the recovery points
)

// task is one step of background I/O.
type task struct {
	kind       taskKind
	logs       []journaledLog
	generation uint64 // of the file to retire
}

// parts splits a task into the parts that run concurrently.
func (t task) parts() (parts []task) {
	if t.kind != syncTask {
		return []task{t}
	}
	for logs := range slices.Chunk(t.logs, (len(t.logs)+checkpointLanes-1)/checkpointLanes) {
		parts = append(parts, task{kind: syncTask, logs: logs})
	}
	return parts
}

// checkpointTasks lists the steps of a journal checkpoint, which frees a full file.
func checkpointTasks(logs []journaledLog, generation uint64) (tasks []task) {
	for group := range slices.Chunk(logs, checkpointGroup) {
		tasks = append(tasks, task{kind: writeAllTask, logs: group}, task{kind: syncTask, logs: group})
	}
	return append(tasks, task{kind: retireTask, generation: generation})
}

// run does a task, and reports whether it is finished.
func (j *Journal) run(t task) (finished bool, err error) {
	for _, x := range t.logs { // these tasks do nothing to a log that is closed
		switch {
		case t.kind != syncTask:
			err = x.log.journal.writeBack(t.kind == writeAllTask)
		case !j.d.cfg.bugs[RetireBeforeSync]:
			err = x.log.journal.syncTo(x.end)
		}
		if err != nil {
			break
		}
	}
	if t.logs != nil {
		return true, err // an error has failed the directory
	}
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
	case retireTask:
		j.mu.Lock()
		defer j.mu.Unlock()
		if j.files.Generation() == t.generation+1 { // otherwise a barrier has retired the file
			err = j.retirePrevious()
		}
	case pointsTask:
		j.d.Checkpoint(nil)
	}
	return err == nil, err
}

// writeBack writes journaled records of the active segment to the device, without making them
// durable. Unless all is true, it leaves out the end of the segment, which is still growing.
func (s *logJournal) writeBack(all bool) error {
	l := s.log
	s.writing.Lock()
	defer s.writing.Unlock()
	l.mu.Lock()
	files, from, to := l.durableEnd.files, s.writtenBack, l.durableEnd.position&^(writeBehindBytes-1)
	clean := l.deleted || files == nil || s.synced >= l.durableEnd.offset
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
