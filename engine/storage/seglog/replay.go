package seglog

import (
	"errors"
	"fmt"
	"io"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/journal"
	"cairn/platform/vfs"
)

// replayBufferBytes is how many journaled bytes a replay merges in memory before it writes them.
const replayBufferBytes = 2 << 20

// replay writes the journaled records to their segments, syncs those, and retires the journal. It
// may be interrupted and repeated at any point. After an error the journal is kept.
func (j *Journal) replay() error {
	d := j.d
	found, err := j.cfg.Recover()
	if errors.Is(err, journal.ErrVersion) {
		return fmt.Errorf("%w: %w; start the newer cairn that wrote it, and stop it cleanly", ErrForeign, err)
	}
	if err != nil {
		return err
	}
	defer found.Close()
	if x := found.Lost; x != nil && d.cfg.keepCorruptJournal {
		return fmt.Errorf("%w; start the node with this version of cairn, so that it repairs its partitions", &CorruptionError{x.File, x.Position, x.Cause})
	}
	j.replayed = offsets{}
	r := replayer{d: d, segments: map[journal.Target]*replayedSegment{}}
	if err := found.Replay(r.add); err != nil {
		return err
	}
	if err := r.sync(); err != nil {
		return err
	}
	if found.Lost != nil {
		if err := j.recordLoss(found.Lost); err != nil {
			return err
		}
	}
	if err := d.retryWithBallast(func() error { return j.check("retire the commit journal", found.Retire()) }); err != nil {
		return err
	}
	if x := found.Corrected; x != nil {
		d.Integrity.corrected = append(d.Integrity.corrected, &CorruptionError{x.File, x.Position, x.Cause})
	}
	if r.entries > 0 {
		d.log.Info("replayed the commit journal", "entries", r.entries, "partitions", len(j.replayed))
	}
	// On a full disk the mark may stay. The journal is empty, so that only keeps older releases out.
	if err := j.check("write "+nameMeta, j.mark(false)); !errors.Is(err, ErrFull) {
		return err
	}
	return nil
}

// replayer writes journal entries to their segments.
type replayer struct {
	d        *Dir
	segments map[journal.Target]*replayedSegment // by target without the position
	written  []*replayedSegment                  // the segments that exist, in the order of first use
	buffered int
	entries  int
}

type replayedSegment struct {
	name     string // empty if the file does not exist
	foreign  bool   // the partition does not exist, or belongs to another topic
	position int64  // position of data in the file
	data     []byte // consecutive entries that are not written yet
}

func (r *replayer) add(e journal.Entry) error {
	s, err := r.segment(e.Target)
	if err != nil || s.foreign {
		return err
	}
	if e.Doubtful && s.name != "" {
		if stale, err := r.contradicted(s.name, e); stale || err != nil {
			return err
		}
	}
	r.entries++
	for scan := batch.Scan(e.Data); !e.Doubtful && scan.Next(); {
		r.d.Journal.replayed[TopicPartition(e.Partition)] = scan.Header().NextOffset()
	}
	if s.name == "" {
		return nil // retention has removed the segment; otherwise Open reports it as missing
	}
	if e.Position != s.position+int64(len(s.data)) {
		if err := r.write(s); err != nil {
			return err
		}
		s.position = e.Position
	}
	s.data = append(s.data, e.Data...)
	if r.buffered += len(e.Data); r.buffered < replayBufferBytes {
		return nil
	}
	return r.writeAll()
}

// segment finds the file of an entry. It never creates one.
func (r *replayer) segment(t journal.Target) (*replayedSegment, error) {
	t.Position = 0
	if s := r.segments[t]; s != nil {
		return s, nil
	}
	d, tp, s := r.d, TopicPartition(t.Partition), &replayedSegment{foreign: true}
	r.segments[t] = s
	if tp.check() != nil {
		return s, nil //nolint:nilerr // no partition can have that name
	}
	path := d.cfg.Path + "/" + tp.String()
	if _, err := d.fs.Stat(path); err != nil {
		return s, ignoreMissing(err)
	}
	// An unreadable topic id is repaired later. Only another topic's id rules the entry out.
	id, err := d.TopicID(tp)
	if s.foreign = err == nil && id != t.TopicID && !d.Integrity.flippedTopicID(tp, t.TopicID); s.foreign {
		return s, nil
	}
	name := path + "/" + offsetName(t.Base) + suffixLog
	if _, err := d.fs.Stat(name); err != nil {
		return s, ignoreMissing(err)
	}
	s.name, r.written = name, append(r.written, s)
	return s, nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, vfs.ErrNotExist) {
		return nil
	}
	return err
}

// contradicted reports whether the segment holds other data in the place of an entry. Zeros are what
// a power failure leaves of unsynced data.
func (r *replayer) contradicted(name string, e journal.Entry) (differs bool, err error) {
	found := make([]byte, len(e.Data))
	err = r.withFile(name, func(f vfs.File) error {
		if _, err := (tolerant{f}).ReadAt(found, e.Position); !errors.Is(err, io.EOF) {
			return err
		}
		return nil
	})
	for i, b := range found {
		differs = differs || b != 0 && b != e.Data[i]
	}
	return differs, err
}

func (r *replayer) withFile(name string, do func(vfs.File) error) error {
	h, err := r.d.files.Acquire(r.d.fs, name, vfs.ReadWrite)
	if err != nil {
		return err
	}
	defer h.Release()
	return do(h.File())
}

// write writes a segment's buffered entries. It does so even if the file seems to have them: after a
// failed sync, the page cache can hold data that never reached the device.
func (r *replayer) write(s *replayedSegment) error {
	if len(s.data) == 0 {
		return nil
	}
	err := r.d.retryWithBallast(func() error {
		return r.withFile(s.name, func(f vfs.File) error { _, err := f.WriteAt(s.data, s.position); return err })
	})
	if errors.Is(err, vfs.ErrNoSpace) {
		return fmt.Errorf("%w: %w; the journal is kept: free some space on the device, and start again", ErrFull, err)
	}
	r.buffered -= len(s.data)
	s.position, s.data = s.position+int64(len(s.data)), nil
	return err
}

func (r *replayer) writeAll() error {
	for _, s := range r.written {
		if err := r.write(s); err != nil {
			return err
		}
	}
	return nil
}

// sync makes all segments durable. It writes them all back first, so that they share one commit of
// the file system's metadata even if each needs its own sync.
func (r *replayer) sync() error {
	if err := r.writeAll(); err != nil {
		return err
	}
	err := r.eachFile(func(f vfs.File) error {
		r.d.group.admit(f)
		return vfs.WriteBack(f, 0, 0)
	})
	if err != nil {
		return err
	}
	synced, err := r.d.group.syncFound()
	if err == nil && !synced {
		err = r.eachFile(vfs.File.Sync)
	}
	if err != nil {
		return err
	}
	for _, s := range r.written {
		r.d.files.Forget(r.d.fs, s.name) // recovery may rename or remove the file
	}
	return nil
}

func (r *replayer) eachFile(do func(vfs.File) error) error {
	for _, s := range r.written {
		if err := r.withFile(s.name, do); err != nil {
			return err
		}
	}
	return nil
}
