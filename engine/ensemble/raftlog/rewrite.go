package raftlog

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"path"

	"cairn/platform/vfs"
)

// frames is a buffer of concatenated frames whose sequence numbers and checksums are not filled in
// yet.
type frames struct {
	bytes []byte
	ends  []int
}

func (fs *frames) add(f frame) {
	fs.bytes = appendFrame(fs.bytes, &f)
	fs.ends = append(fs.ends, len(fs.bytes))
}

func (fs *frames) addEntries(entries []Entry) {
	for i := range entries {
		e := &entries[i]
		fs.add(frame{kind: kindEntry, sub: e.Type, term: e.Term, index: e.Index, payload: e.Data})
	}
}

// each numbers the frames from the given first sequence number, fills in their checksums, and calls
// visit with each record.
//
// Every frame is marked as a batch of its own, so that each record proves that the record before it
// was flushed. Recovery then treats a bad record as corruption and not as a torn write. That is
// right for these frames, because their file appears atomically.
func (fs *frames) each(first uint64, visit func(length, frame []byte)) {
	var length []byte
	began := 0
	for i, end := range fs.ends {
		b := fs.bytes[began:end]
		began = end
		binary.BigEndian.PutUint64(b[16:], first+uint64(i))
		seal(b, 0)
		length = binary.AppendUvarint(length[:0], uint64(len(b)))
		visit(length, b)
	}
}

// rewrite is a request to replace all segments.
type rewrite struct {
	frames
	// covers is the number of pending frames that were appended before the request, and that the
	// rewrite therefore already contains.
	covers int
	done   func(error)
}

// Rewrite repairs corrupt segments from memory. It makes the next Flush atomically replace all
// segments with a single segment that holds the given entries. The given snapshot must be
// committed, and the entries must be all those appended after that snapshot.
//
// Simply appending the entries again would be unsafe. On replay, an entry overwrites all entries
// from its index on. If the append were torn, the first repeated entry would therefore discard
// acknowledged entries whose repeats were lost.
//
// Flush calls the done callback, which must not block. After an error the old segments remain in
// use, unless the log has failed. A new request replaces a waiting request, whose callback is then
// never called.
func (l *Log) Rewrite(snapshot SnapshotID, entries []Entry, done func(error)) {
	r := &rewrite{done: done}
	r.add(frame{kind: kindMarker, index: snapshot.Index, term: snapshot.Term})
	r.addEntries(entries)
	l.pendingMu.Lock()
	defer l.pendingMu.Unlock()
	r.add(hardStateFrame(l.hardState))
	r.covers, l.rewrite = len(l.ends), r
}

// replaceSegments carries out a requested rewrite of all segments. The taken argument holds the
// frames that the current Flush has just written. Any returned error is permanent. The caller holds
// fileMu.
func (l *Log) replaceSegments(r *rewrite, taken frames) error {
	for i := r.covers; i < len(taken.ends); i++ {
		began := 0
		if i > 0 {
			began = taken.ends[i-1]
		}
		r.bytes = append(r.bytes, taken.bytes[began:taken.ends[i]]...)
		r.ends = append(r.ends, len(r.bytes))
	}
	first := l.Synced().Seq + 1
	if err := writeReplacement(l.deps.FS, l.walDir, first, &r.frames); err != nil {
		r.done(err)
		return nil
	}
	err := l.switchTo(first)
	r.done(err)
	return err
}

// switchTo makes the newly written replacement segment the log's only segment, and reopens the WAL
// library on it.
func (l *Log) switchTo(first uint64) error {
	err := l.closeWAL()
	l.wal = nil
	if err != nil {
		return err
	}
	if err := commitReplacement(l.deps.FS, l.walDir, first); err != nil {
		return err
	}
	s, err := validate(l.deps.FS, l.walDir, segmentName(first), first, false, false, nil)
	if err != nil {
		return err
	}
	l.segments, l.markSeq = []segment{s.segment}, 0
	if err := errors.Join(l.openTail(), l.openWAL(s.next()-1)); err != nil {
		return err
	}
	l.pendingMu.Lock()
	defer l.pendingMu.Unlock()
	l.synced = Position{File: segmentName(first), Length: s.bytes, Seq: s.next() - 1}
	return nil
}

// writeReplacement writes and flushes a replacement segment under a temporary name. After a crash,
// recovery deletes files with such names.
func writeReplacement(fs vfs.FS, dir string, first uint64, records *frames) error {
	name := path.Join(dir, segmentName(first)+tempSuffix)
	if size := len(records.bytes) + len(records.ends)*varintBytesMax; size > segmentBytesMax/2 {
		return fmt.Errorf("rewrite the raft log: %d bytes exceed the maximum size of a rewritten segment", size)
	}
	f, err := fs.Open(name, vfs.Create)
	if err != nil {
		return fmt.Errorf("rewrite the raft log: %w", err)
	}
	if err = f.Truncate(0); err == nil {
		out := bufio.NewWriterSize(vfs.Appender(f), 64<<10)
		records.each(first, func(length, frame []byte) {
			_, _ = out.Write(length) // out.Flush below reports any write error
			_, _ = out.Write(frame)
		})
		err = errors.Join(out.Flush(), f.Sync())
	}
	if err = errors.Join(err, f.Close()); err != nil {
		_ = fs.Remove(name) // on failure, the next Open removes it
		return fmt.Errorf("rewrite the raft log: %w", err)
	}
	return nil
}

// commitReplacement renames the segment that is to replace the log, giving it the suffix .START.
// That suffix makes the segment supersede all earlier segments. After a crash, recovery completes
// the replacement; older releases do so too.
func commitReplacement(fs vfs.FS, dir string, first uint64) error {
	name := path.Join(dir, segmentName(first))
	if err := fs.Rename(name+tempSuffix, name+startSuffix); err != nil {
		return fmt.Errorf("rewrite the raft log: %w", err)
	}
	if err := fs.SyncDir(dir); err != nil {
		return fmt.Errorf("flush directory %s: %w", dir, err)
	}
	return tidy(fs, dir, false)
}
