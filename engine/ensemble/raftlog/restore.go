package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path"

	"cairn/engine/storage/damage"
	"cairn/platform/vfs"
)

// restoreNewest calls the restore function with the newest valid snapshot from which the log
// continues. If a snapshot is corrupt but an older snapshot or the log can replace it, the corrupt
// file is renamed and no longer used. Otherwise the returned error reports the corruption.
func (l *Log) restoreNewest(log *replay, r *Recovered, restore func(SnapshotMeta, io.Reader) error) error {
	indexes, err := l.snapshotFiles()
	if err != nil {
		return err
	}
	if len(indexes) > 0 && log.records == 0 {
		return &CorruptError{Dir: l.walDir, Position: -1, File: ".",
			Reason: fmt.Sprintf("the log has no records, but snapshot %s exists", snapshotName(indexes[0]))}
	}
	var damages []error
	for i, index := range indexes {
		entries, covered := log.after(index)
		if !covered {
			damages = append(damages, &CorruptError{Dir: l.walDir, File: ".", Position: -1,
				Reason: fmt.Sprintf("the log starts after entry %d, ends at entry %d and has commit index %d, so it cannot be replayed on top of snapshot %s",
					log.base, log.base+uint64(len(log.entries)), log.hardState.Commit, snapshotName(index))})
			break
		}
		meta, damage, err := l.readSnapshot(index, restore)
		if err != nil {
			return err
		}
		if damage != nil {
			damages = append(damages, damage)
			continue
		}
		if log.unmarked = log.replacedBy(meta.SnapshotID); log.unmarked {
			// The snapshot came from the leader and replaces the log, but the node crashed before
			// writing the snapshot's marker record. Discard the old entries.
			entries, r.Superseded, r.HardState.Commit = nil, log.committed(), meta.Index
		}
		r.Snapshot, r.Entries = meta.SnapshotID, entries
		r.ConfState = meta.ConfState
		r.HardState.Commit = max(r.HardState.Commit, meta.Index)
		if r.HardState.Term < meta.Term {
			// The saved vote was cast in the older term, so it does not apply to the snapshot's
			// term.
			r.HardState.Term, r.HardState.Vote = meta.Term, 0
		}
		return l.adopt(indexes[:i], indexes[i:], meta.SnapshotID, r, damages)
	}
	if entries, covered := log.after(0); covered && log.base == 0 {
		// The log starts at entry 1, so no snapshot is needed.
		r.Entries = entries
		return l.adopt(indexes, nil, SnapshotID{}, r, damages)
	}
	if len(damages) > 0 {
		return errors.Join(damages...)
	}
	return &CorruptError{Dir: l.snapDir, File: snapshotName(log.marker.Index), Position: -1,
		Reason: fmt.Sprintf("the snapshot is missing, and the log starts after entry %d", log.base)}
}

// adopt finishes the choice of a snapshot at startup. It renames the corrupt snapshots so that they
// are no longer used. Of the other snapshots, it retains the newest snapshotsKept and deletes the
// rest.
func (l *Log) adopt(damaged, kept []uint64, newest SnapshotID, r *Recovered, causes []error) error {
	if len(damaged) > 0 {
		if err := l.removeDamaged(); err != nil {
			return fmt.Errorf("remove old snapshots with the suffix .damaged: %w", err)
		}
	}
	for _, cause := range causes {
		if bad := (*CorruptError)(nil); errors.As(cause, &bad) {
			report := bad.Report()
			report.State, report.Detail = damage.Repaired, "the tree was rebuilt from older data; the corrupt file is kept with the suffix .damaged"
			l.repairs = append(l.repairs, report)
		}
	}
	for _, index := range damaged {
		if err := l.setAside(index); err != nil {
			return fmt.Errorf("set aside a corrupt snapshot: %w", err)
		}
		r.Fallbacks = append(r.Fallbacks, snapshotName(index))
	}
	for i := len(kept) - 1; i >= 0; i-- {
		id := SnapshotID{Index: kept[i]}
		if i == 0 {
			id = newest
		}
		if i >= snapshotsKept {
			if err := l.deps.FS.Remove(path.Join(l.snapDir, snapshotName(kept[i]))); err != nil {
				return fmt.Errorf("remove an old snapshot: %w", err)
			}
			continue
		}
		l.good = append(l.good, id)
	}
	return nil
}

// readSnapshot passes one snapshot file to the restore function. Corruption of the file is returned
// in the damage result, and any other failure in err.
func (l *Log) readSnapshot(index uint64, restore func(SnapshotMeta, io.Reader) error) (m SnapshotMeta, damage, err error) {
	name := snapshotName(index)
	f, err := l.deps.FS.Open(path.Join(l.snapDir, name), vfs.ReadOnly)
	if err != nil {
		return m, nil, fmt.Errorf("open a snapshot: %w", err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return m, nil, fmt.Errorf("get the size of snapshot %s: %w", name, err)
	}
	r := &snapshotReader{dir: l.snapDir, name: name, file: f, size: size}
	if m, err = r.head(); err == nil && m.Index != index {
		err = r.damaged(0, "the header has the unexpected index %d", m.Index)
	}
	if err != nil {
		return m, r.damage, r.other(err)
	}
	err = restore(m, r)
	if r.damage == nil && err == nil {
		_, err = io.Copy(io.Discard, r) // verify the unread rest of the file and the trailer
	}
	return m, r.damage, r.other(err)
}

// snapshotReader reads the contents of a snapshot file. It verifies each chunk before returning any
// of its bytes.
type snapshotReader struct {
	dir, name string
	file      vfs.File
	size, at  int64
	chunk     []byte
	rest      []byte
	bytes     uint64
	sum       uint32
	ended     bool
	damage    error
}

// other returns err only if no corruption was found. Otherwise it returns nil, because the
// corruption explains the error and is reported separately.
func (r *snapshotReader) other(err error) error {
	if r.damage != nil {
		return nil //nolint:nilerr // the corruption is reported instead
	}
	return err
}

func (r *snapshotReader) damaged(at int64, format string, args ...any) error {
	r.damage = &CorruptError{Dir: r.dir, File: r.name, Position: at, Reason: fmt.Sprintf(format, args...)}
	return r.damage
}

// next fills b with the next bytes of the file.
func (r *snapshotReader) next(b []byte) error {
	if int64(len(b)) > r.size-r.at {
		return r.damaged(r.at, "the file is truncated (missing bytes: %d)", int64(len(b))-(r.size-r.at))
	}
	n, err := r.file.ReadAt(b, r.at)
	if n < len(b) && unreadable(err) {
		return r.damaged(r.at, "%v", err)
	}
	if n < len(b) {
		return fmt.Errorf("read snapshot %s at byte %d: %w", path.Join(r.dir, r.name), r.at, err)
	}
	r.at += int64(n)
	return nil
}

func (r *snapshotReader) head() (SnapshotMeta, error) {
	var m SnapshotMeta
	head := make([]byte, snapshotHeadBytes, snapshotHeadBytes+64)
	if err := r.next(head); err != nil {
		return m, err
	}
	conf := binary.BigEndian.Uint32(head[12:])
	version := binary.BigEndian.Uint32(head[8:])
	if string(head[:8]) != snapshotMagic || version != snapshotVersion || conf > confStateBytesMax {
		return m, r.damaged(0, "the header is not a valid version %d snapshot header", snapshotVersion)
	}
	head = append(head, make([]byte, conf+4)...)
	if err := r.next(head[snapshotHeadBytes:]); err != nil {
		return m, err
	}
	body := head[:len(head)-4]
	if binary.BigEndian.Uint32(head[len(body):]) != crc32.Checksum(body, castagnoli) {
		return m, r.damaged(0, "the header's checksum does not match")
	}
	m.Index, m.Term = binary.BigEndian.Uint64(head[16:]), binary.BigEndian.Uint64(head[24:])
	var err error
	if m.ConfState, err = decodeConfState(body[snapshotHeadBytes:]); err != nil {
		return m, r.damaged(snapshotHeadBytes, "%v", err)
	}
	return m, nil
}

// Read returns verified bytes. It returns io.EOF only after the trailer's total length and checksum
// have been verified.
func (r *snapshotReader) Read(p []byte) (int, error) {
	if r.damage != nil {
		return 0, r.damage
	}
	for len(r.rest) == 0 {
		if r.ended {
			return 0, io.EOF
		}
		if err := r.nextChunk(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *snapshotReader) nextChunk() error {
	at := r.at
	var head [8]byte
	if err := r.next(head[:]); err != nil {
		return err
	}
	n, sum := binary.BigEndian.Uint32(head[:]), binary.BigEndian.Uint32(head[4:])
	if n > snapshotChunkBytes {
		return r.damaged(at, "invalid chunk length %d", n)
	}
	if n == 0 {
		return r.trailer(at, sum)
	}
	if r.chunk == nil {
		r.chunk = make([]byte, snapshotChunkBytes)
	}
	body := r.chunk[:n]
	if err := r.next(body); err != nil {
		return err
	}
	if crc32.Checksum(body, castagnoli) != sum {
		return r.damaged(at, "the checksum of a chunk of length %d does not match", n)
	}
	r.bytes += uint64(n)
	r.sum = crc32.Update(r.sum, castagnoli, body)
	r.rest = body
	return nil
}

func (r *snapshotReader) trailer(at int64, sum uint32) error {
	var trail [12]byte
	if err := r.next(trail[:]); err != nil {
		return err
	}
	switch {
	case crc32.Checksum(trail[:], castagnoli) != sum:
		return r.damaged(at, "the trailer's checksum does not match")
	case binary.BigEndian.Uint64(trail[:]) != r.bytes, binary.BigEndian.Uint32(trail[8:]) != r.sum:
		return r.damaged(at, "the contents do not match the trailer's length or checksum (expected length %d, read %d)", binary.BigEndian.Uint64(trail[:]), r.bytes)
	case r.at != r.size:
		return r.damaged(r.at, "unexpected data of length %d after the trailer", r.size-r.at)
	}
	r.ended = true
	return nil
}
