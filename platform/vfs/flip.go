package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"syscall"
)

// FlipBit simulates bit rot for tests and the simulation: it inverts one bit (numbered 0 to 7) of
// the byte at the given position. The flip does not count as a write: it needs no sync, and
// survives any crash that the byte survives. FlipBit also works while the simulated power is off.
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
	// Flip the bit in a copy, because a reader of a mapping may be using n.data without the lock.
	n.data = append(make([]byte, 0, cap(n.data)), n.data...)
	n.data[position] ^= mask
	// The flip affects only the newest write of that byte. Older versions, which a crash may bring
	// back, are unchanged.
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

// FlipBit inverts one bit (numbered 0 to 7) of the byte at the given position in a file of any file
// system. It is for tests. On a Mem it calls Mem.FlipBit; on other file systems it writes the byte
// and flushes.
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
