package ensemble

import (
	"errors"
	"fmt"
	"io"
	"time"

	"cairn/engine/ensemble/raftlog"
	"cairn/engine/ensemble/znode"
	"cairn/platform/vfs"
)

// snapshots are the snapshots and backups that this node writes, one at a time.
type snapshots struct {
	*loop
	reads   *reads
	flushes *flushes
	repair  memoryRepair

	entries  uint64 // applied since the last snapshot was cut
	logBytes int64  // appended since then
	running  bool
	retryAt  uint64 // entries at which a failed one is tried again
	// roomAt is when to look whether there is room for one that found none; 0: none did.
	roomAt time.Duration
	// restUntil is when one may be written again only because a member wants it.
	restUntil time.Duration
	last      SnapshotStatus

	backup *backingUp // on its way; nil when none is
	recent *backingUp // the same, when it may be cut
}

// startedFrom is the snapshot whose tree this node went on from.
func startedFrom(index uint64, t *znode.Tree) SnapshotStatus {
	s := SnapshotStatus{Index: index}
	if index > 0 {
		s.Zxid, s.At = t.Zxid(), time.UnixMilli(t.TimeMs())
	}
	return s
}

// writtenSnapshot is one that is being written off the loop.
type writtenSnapshot struct {
	meta  raftlog.SnapshotMeta
	tree  *znode.Tree
	cut   *znode.Cut
	zxid  int64
	at    time.Time
	began time.Duration
	bytes int64
	// repairs: a memoryRepair waits for it.
	repairs bool
}

// writeIfDue cuts the tree at the applied index, without stopping: from here on the first change of
// a node saves what it was, and the file is written elsewhere, in chunks, each under a short hold
// of the read lock.
func (s *snapshots) writeIfDue() {
	limits := &s.e.cfg.Limits
	wanted := s.disk.wanted && s.now.Mono >= s.restUntil
	due := s.entries >= limits.SnapshotEntries || s.logBytes >= s.compactAt() || wanted
	repairs := s.repair.due()
	if s.wrong() || s.running || !repairs && (s.entries < s.retryAt && !s.hasRoom() || !due || s.applied == s.last.Index) {
		return
	}
	if s.disk.awaited = nothingHeld; s.disk.wanted {
		s.disk.awaited = s.applied
	}
	s.disk.wanted = false
	term, err := s.disk.Term(s.applied)
	if err != nil {
		s.doom(fmt.Errorf("term of applied entry %d: %w", s.applied, err))
		return
	}
	s.e.mu.Lock()
	tree := s.e.tree
	cut, err := tree.Cut()
	s.e.mu.Unlock()
	if err != nil {
		s.doom(fmt.Errorf("cut a snapshot at index %d: %w", s.applied, err)) // one at a time: a bug
		return
	}
	w := &writtenSnapshot{tree: tree, cut: cut, zxid: tree.Zxid(), at: s.now.Wall, began: s.now.Mono, repairs: repairs}
	if repairs {
		s.repair.begin()
	}
	w.meta = raftlog.SnapshotMeta{SnapshotID: raftlog.SnapshotID{Index: s.applied, Term: term}, ConfState: s.raft.Conf.Clone()}
	s.running, s.entries, s.logBytes, s.retryAt, s.roomAt = true, 0, 0, 0, 0
	e, log := s.e, s.log
	e.deps.Runtime.Spawn("snapshot", func() { err = e.writeSnapshot(log, w) },
		func() { e.box.Post(message{kind: msgSnapshotWritten, err: err, occasion: &occasion{snapshot: w}}) })
}

// snapshotRest is how long, as a multiple of the time that the last one took, no snapshot is
// written only because a member wants one. Where writes come so fast that the log cannot be kept
// until a snapshot is written, the disk is spared.
const snapshotRest = 4

// errReplaced ends a snapshot of a tree that the leader's snapshot has replaced.
var errReplaced = errors.New("the leader's snapshot is newer")

// snapshotChunkBytes is about how much of a snapshot is written under one hold of the read lock.
const snapshotChunkBytes = 256 << 10

// writeSnapshot runs off the loop.
func (e *Ensemble) writeSnapshot(log *raftlog.Log, w *writtenSnapshot) error {
	file, err := log.CreateSnapshot(w.meta)
	if err != nil {
		return err
	}
	defer file.Abort()
	if err := e.writeCut(file, w.tree, w.cut, snapshotChunkBytes); err != nil {
		return err
	}
	w.bytes, err = file.Commit()
	return err
}

// writeCut writes a cut of the tree in chunks of about that many bytes, each under a short hold of
// the read lock. It runs off the loop.
func (e *Ensemble) writeCut(to io.Writer, tree *znode.Tree, cut *znode.Cut, chunkBytes int) error {
	buffer := make([]byte, 0, chunkBytes+64<<10)
	for more := true; more; {
		if e.ended.Load() || e.failure.Load() != nil {
			return ErrClosed
		}
		if e.wantsTree.Load() {
			return errDiffers
		}
		e.mu.RLock()
		replaced := e.tree != tree
		if !replaced {
			buffer, more = cut.Next(buffer[:0], chunkBytes)
		}
		e.mu.RUnlock()
		if replaced {
			return errReplaced
		}
		if _, err := to.Write(buffer); err != nil {
			return err
		}
	}
	return nil
}

// written closes the cut and lets the log forget what the previous snapshot covers. A snapshot that
// could not be written (a full disk) is no failure of the log: it is tried again later, and shown.
func (s *snapshots) written(w *writtenSnapshot, err error) {
	s.e.mu.Lock()
	w.cut.Close()
	s.e.mu.Unlock()
	s.running = false
	took := s.now.Mono - w.began
	if errors.Is(err, errReplaced) || s.e.tree != w.tree || s.wrong() {
		s.again, s.disk.awaited = true, nothingHeld
		if w.repairs {
			s.repair.snapshotWritten(w.meta.SnapshotID, errReplaced)
		}
		return // what was written nevertheless is set aside with the others
	}
	if err == nil {
		err = s.log.MarkSnapshot(w.meta.SnapshotID)
		s.flushes.unsynced = true
	}
	if w.repairs {
		s.repair.snapshotWritten(w.meta.SnapshotID, err)
	}
	s.restUntil = s.now.Mono + snapshotRest*took
	if err != nil {
		s.disk.awaited = nothingHeld
		s.e.metrics.snapshotFails.Inc()
		s.last.Err = err
		s.entries += s.e.cfg.Limits.SnapshotEntries // still due
		s.retryAt = s.entries + max(s.e.cfg.Limits.SnapshotEntries/16, 1)
		if errors.Is(err, vfs.ErrNoSpace) {
			s.roomAt = s.now.Mono + snapshotRoomInterval
		}
		s.e.deps.Observer.Log.Error("snapshot not written, to be tried again", "index", w.meta.Index, "error", err)
		return
	}
	s.e.metrics.snapshots.Inc()
	s.e.metrics.snapshotTime.Add(took.Milliseconds())
	s.disk.latest = w.meta
	s.last = SnapshotStatus{Index: w.meta.Index, Zxid: w.zxid, At: w.at, Bytes: w.bytes, Took: took}
	s.e.deps.Observer.Log.Info("snapshot written", "index", w.meta.Index, "bytes", w.bytes, "took", took)
}
