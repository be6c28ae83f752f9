package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"syscall"
)

// FlipBit inverts one stored bit of a file, as a failing device does: bit (0 to 7) of the byte at
// position. It is for tests and the simulation. The flip is no write: it survives every kind of
// crash in which the byte survives, and it works while the power is off.
func (m *Mem) FlipBit(name string, position int64, bit uint) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, base, err := m.parent(name)
	if err == nil {
		err = dir.names[base].flip(position, 1<<(bit%8))
	}
	if err != nil {
		return &fs.PathError{Op: "flip", Path: name, Err: err}
	}
	return nil
}

func (n *memNode) flip(position int64, mask byte) error {
	switch {
	case n == nil:
		return syscall.ENOENT
	case n.dir:
		return syscall.EISDIR
	case position < 0 || position >= int64(len(n.data)):
		return syscall.EINVAL
	}
	// A reader of a mapping may hold data without the lock, so a new array takes its place.
	n.data = append(make([]byte, 0, cap(n.data)), n.data...)
	n.data[position] ^= mask
	// The flip belongs to the newest write of that byte only. Older versions of the byte, which a
	// crash may bring back, stay as they were.
	for i := len(n.pending) - 1; i >= 0; i-- {
		op := n.pending[i]
		if op.truncate && op.at <= position {
			return nil
		}
		if at := position - op.at; at >= 0 && at < int64(len(op.bytes)) {
			op.bytes[at] ^= mask
			return nil
		}
	}
	if position < int64(len(n.synced)) {
		n.synced[position] ^= mask
	}
	return nil
}

// FlipBit inverts bit (0 to 7) of the byte at position in a file of any file system. It is for
// tests. On a Mem it is Mem.FlipBit; elsewhere it is a write that is flushed.
func FlipBit(files FS, name string, position int64, bit uint) (err error) {
	if m, ok := files.(*Mem); ok {
		return m.FlipBit(name, position, bit)
	}
	f, err := files.Open(name, ReadWrite)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	var b [1]byte
	if _, err := f.ReadAt(b[:], position); err != nil {
		return fmt.Errorf("flip a bit of %s at byte %d: %w", name, position, err)
	}
	b[0] ^= 1 << (bit % 8)
	if _, err := f.WriteAt(b[:], position); err != nil {
		return err
	}
	return f.Sync()
}

// Files lists the files at any depth below dir, sorted by name within each directory. Info.Name is
// the whole path. Directories that are removed during the walk are skipped.
func Files(files FS, dir string) ([]Info, error) {
	entries, err := files.List(dir)
	if err != nil {
		return nil, err
	}
	var all []Info
	for _, e := range entries {
		e.Name = path.Join(dir, e.Name)
		if !e.IsDir {
			all = append(all, e)
			continue
		}
		below, err := Files(files, e.Name)
		if err != nil && !errors.Is(err, ErrNotExist) {
			return nil, err
		}
		all = append(all, below...)
	}
	return all, nil
}
