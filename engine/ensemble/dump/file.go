package dump

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"cairn/engine/ensemble/zkdata"
	"cairn/engine/ensemble/znode"
	"cairn/platform/vfs"
)

// Reader returns a reader for the whole file.
func Reader(f vfs.File) (io.Reader, error) {
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	return io.NewSectionReader(f, 0, size), nil
}

// Write writes a backup to w.
func Write(w io.Writer, b *znode.Backup) error {
	cut, err := b.Cut()
	if err != nil {
		return err
	}
	defer cut.Close()
	return cut.CopyTo(w, 64<<10)
}

// ErrUnknown is wrapped by Read's error if the input is neither a backup nor a ZooKeeper snapshot.
var ErrUnknown = errors.New("the file is neither a cairn backup nor a ZooKeeper snapshot")

// Read reads a backup or a ZooKeeper snapshot, which may be gzip-compressed. It detects the format
// from the first bytes. bytesMax limits the memory used; 0 means unlimited.
//
// The error wraps znode.ErrSnapshot or zkdata.ErrDamaged if the input is corrupt, truncated or not
// a valid tree. It wraps znode.ErrTooLarge or zkdata.ErrTooLarge if the input exceeds bytesMax.
func Read(r io.Reader, bytesMax int64) (*znode.Backup, Report, error) {
	b := bufio.NewReader(r)
	magic, _ := b.Peek(len(znode.BackupMagic))
	switch {
	case string(magic) == znode.BackupMagic:
		backup, err := znode.ReadBackup(newBodyReader(b), bytesMax)
		if err != nil {
			return nil, Report{}, err
		}
		own, err := readOwn(b)
		if err != nil {
			return nil, Report{}, err
		}
		report := Report{Zxid: backup.Zxid(), Nodes: backup.Nodes(), Ephemerals: backup.Ephemerals(), Reserved: backup.Strays(), Own: own}
		if len(own) > 0 {
			report.Notes = append(report.Notes, "the ACLs, quotas and users in this file can only be restored into a running node: start the node, then restore the file again")
		}
		return backup, report, nil
	case bytes.HasPrefix(magic, []byte(zkdata.SnapshotMagic)):
		return readSnapshot(b, bytesMax)
	case bytes.HasPrefix(magic, []byte{0x1f, 0x8b}):
		decompressed, err := gzip.NewReader(b)
		if err != nil {
			return nil, Report{}, fmt.Errorf("%w: %w", zkdata.ErrDamaged, err)
		}
		return readSnapshot(decompressed, bytesMax)
	}
	return nil, Report{}, fmt.Errorf("%w: it starts with %q", ErrUnknown, magic)
}

func readSnapshot(r io.Reader, bytesMax int64) (*znode.Backup, Report, error) {
	t, err := zkdata.ReadSnapshot(r, bytesMax)
	if err != nil {
		return nil, Report{}, err
	}
	return fromTree(t, Report{})
}

// Frames returns an iterator over the payloads of a backup's frames, for Ensemble.Restore. The
// backup must already have been validated by Read.
func Frames(r io.Reader) func() ([]byte, error) {
	b := bufio.NewReaderSize(r, 256<<10)
	began, ended := false, false
	return func() ([]byte, error) {
		if ended {
			return nil, io.EOF
		}
		if !began {
			began = true
			if _, err := b.Discard(len(znode.BackupMagic)); err != nil {
				return nil, fmt.Errorf("read a backup: %w", err)
			}
		}
		var head [8]byte
		if _, err := io.ReadFull(b, head[:]); err == io.EOF {
			return nil, io.EOF
		} else if err != nil {
			return nil, fmt.Errorf("read a backup: %w", err)
		}
		length := binary.LittleEndian.Uint32(head[:])
		if length > znode.FrameMax {
			return nil, fmt.Errorf("read a backup: frame of %d bytes: %w", length, znode.ErrSnapshot)
		}
		var payload bytes.Buffer
		if _, err := io.CopyN(&payload, b, int64(length)); err != nil {
			return nil, fmt.Errorf("read a backup: frame of %d bytes: %w", length, err)
		}
		ended = length > 0 && payload.Bytes()[0] == endRecord
		return payload.Bytes(), nil
	}
}
