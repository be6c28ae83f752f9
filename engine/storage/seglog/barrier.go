package seglog

import (
	"errors"
	"slices"

	"cairn/engine/storage/journal"
)

// barrier prepares a change of the log's existing bytes, which a replay must not undo. It syncs the
// segments and revokes the log's entries. No later entry appears until the log's owner appends.
func (s *logJournal) barrier() error {
	l := s.log
	if err := s.leave(); err != nil {
		return err
	}
	return l.dir.Journal.revoke(l.tp)
}

// leave syncs the records that are durable only in the journal, or that a queued commit is
// about to take.
func (s *logJournal) leave() error {
	l := s.log
	// The order matters: a commit clears the queued flag only after it has recorded the entry.
	if !s.queued.Load() && !l.dir.Journal.hasEntries(l.tp) {
		return nil
	}
	_, err := l.job.flush()
	return err
}

func (j *Journal) hasEntries(tp TopicPartition) bool {
	if !j.active.Load() {
		return false
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.holds(tp)
}

// revoke durably cancels the entries of logs that are synced or deleted. It waits for the commit in
// flight, which may add such an entry.
func (j *Journal) revoke(tps ...TopicPartition) error {
	if !j.active.Load() {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	tps = slices.DeleteFunc(slices.Clone(tps), func(tp TopicPartition) bool { return !j.holds(tp) })
	if j.revokes.Add(int64(len(tps))); j.d.cfg.bugs[NoRevoke] {
		return nil
	}
	// Each revoke is committed twice. If its only frame became corrupt, the replay would write
	// canceled records over their successors.
	for left := slices.Concat(tps, tps); len(left) > 0; {
		if err := j.d.Failed(); err != nil {
			return err
		}
		n, err := j.commitRevokes(left[:min(len(left), len(tps))])
		switch {
		case err != nil && !errors.Is(err, ErrFull):
			return err
		case n == 0 && (err != nil || !j.switchFiles()):
			return j.drain()
		}
		left = left[n:]
	}
	for _, tp := range tps {
		delete(j.current, tp)
		delete(j.previous, tp)
	}
	return nil
}

// holds reports whether a file has unrevoked entries of a log. The caller holds j.mu.
func (j *Journal) holds(tp TopicPartition) bool {
	return j.current[tp].log != nil || j.previous[tp].log != nil
}

// commitRevokes commits as many revokes as fit into one frame, and returns their number.
func (j *Journal) commitRevokes(tps []TopicPartition) (int, error) {
	frame := j.files.NewFrame()
	defer frame.Release()
	for _, tp := range tps {
		if !frame.Fits(tp.Topic, 0) {
			break
		}
		frame.Revoke(journal.Partition(tp))
	}
	if frame.Entries() == 0 {
		return 0, nil
	}
	if err := j.write(frame); err != nil {
		return 0, err
	}
	return frame.Entries(), nil
}

// forget prepares for deleting or renaming closed logs, whose names may then be reused.
func (j *Journal) forget(tps ...TopicPartition) error {
	j.settled(tps...)
	return j.revoke(tps...)
}

// settled drops what the replay has proved about logs, because they have been recovered or removed.
func (j *Journal) settled(tps ...TopicPartition) {
	j.d.mu.Lock()
	defer j.d.mu.Unlock()
	for _, tp := range tps {
		delete(j.replayed, tp)
	}
}
