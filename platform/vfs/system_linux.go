package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"runtime"

	"golang.org/x/sys/unix"
)

func (osFS) allocated(name string) (int64, error) {
	var s unix.Stat_t
	err := unix.Stat(name, &s)
	return s.Blocks * 512, err // stat(2) always counts 512-byte blocks
}

// SyncDir makes the directory's entries durable. It ignores EINVAL, which means that the file
// system does not support fsync on directories.
func (osFS) SyncDir(dir string) error {
	d, err := os.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	err = d.Sync()
	if closeErr := d.Close(); err == nil {
		err = closeErr
	}
	if errors.Is(err, unix.EINVAL) {
		return nil
	}
	return noSpace(err)
}

// Lock uses flock(2), whose lock belongs to the open file. A second Lock in the same process
// therefore fails too, and the kernel releases the lock however the process dies.
func (osFS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, permFile)
	if err != nil {
		return nil, noSpace(err)
	}
	for {
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if !errors.Is(err, unix.EINTR) {
			break
		}
	}
	// Kafka takes a POSIX lock, which flock ignores. A file system without such locks is no error.
	if err == nil && errors.Is(unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}), unix.EWOULDBLOCK) {
		err = unix.EWOULDBLOCK
	}
	if err != nil {
		_ = f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			err = ErrLocked
		}
		return nil, fmt.Errorf("lock %s: %w", name, err)
	}
	return f, nil
}

func (osFS) Usage(dir string) (Usage, error) {
	var fsStat unix.Statfs_t
	for {
		err := unix.Statfs(dir, &fsStat)
		if err == nil {
			break
		}
		if err != unix.EINTR {
			return Usage{}, &fs.PathError{Op: "statfs", Path: dir, Err: err}
		}
	}
	var stat unix.Stat_t
	if err := unix.Stat(dir, &stat); err != nil {
		return Usage{}, &fs.PathError{Op: "stat", Path: dir, Err: err}
	}
	// Block counts are in units of Frsize (statfs(2)), or of Bsize if the file system leaves Frsize
	// 0. The conversions are for architectures where these fields are 32 bits wide.
	unit := uint64(fsStat.Frsize) //nolint:unconvert // int64 or int32 by architecture
	if unit == 0 {
		unit = uint64(fsStat.Bsize) //nolint:unconvert // int64 or int32 by architecture
	}
	reserved := fsStat.Bfree - min(fsStat.Bavail, fsStat.Bfree)
	return Usage{Total: fsStat.Blocks * unit, Free: fsStat.Bavail * unit, Reserved: reserved * unit, Device: uint64(stat.Dev)}, nil //nolint:unconvert // as above
}

func (f *osFile) Preallocate(offset, length int64) error {
	err := f.control("fallocate", func(fd int) error {
		return unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, offset, length)
	})
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		return nil
	}
	return noSpace(err)
}

func (f *osFile) Sync() error { return noSpace(f.control("fdatasync", unix.Fdatasync)) }

// control runs a system call on the descriptor and retries it on EINTR. The descriptor cannot be
// closed during the call.
func (f *osFile) control(op string, call func(fd int) error) error {
	raw, err := f.f.SyscallConn()
	if err != nil {
		return &fs.PathError{Op: op, Path: f.f.Name(), Err: err}
	}
	var callErr error
	err = raw.Control(func(fd uintptr) {
		for {
			callErr = call(int(fd))
			if callErr != unix.EINTR {
				return
			}
		}
	})
	runtime.KeepAlive(f)
	if err != nil {
		// Control fails only if the file is closed.
		return &fs.PathError{Op: op, Path: f.f.Name(), Err: fs.ErrClosed}
	}
	if callErr != nil {
		return &fs.PathError{Op: op, Path: f.f.Name(), Err: callErr}
	}
	return nil
}

// mapAt maps a range of the file that starts at a page boundary.
func (f *osFile) mapAt(position, length int64) (*pages, error) {
	var b []byte
	err := f.control("mmap", func(fd int) (err error) {
		b, err = unix.Mmap(fd, position, int(length), unix.PROT_READ, unix.MAP_SHARED)
		return err
	})
	if err != nil {
		return nil, err
	}
	return newPages(f.f.Name(), b), nil
}

// outOfInodes reports whether err is about a new name on a file system without free inodes.
func outOfInodes(err error) bool {
	at, ok := errors.AsType[*fs.PathError](err)
	var s unix.Statfs_t
	return ok && (at.Op == "open" || at.Op == "mkdir") && unix.Statfs(path.Dir(at.Path), &s) == nil && s.Files > 0 && s.Ffree == 0
}

// readBeyond handles a mapping that is longer than its file. An access beyond the last block must
// fault, and only real memory protection can catch every access. So f gets a copy of the data,
// followed by unreadable pages.
func (m *memMapping) readBeyond(data []byte, f func(b []byte)) error {
	b, err := unix.Mmap(-1, 0, int(m.length), unix.PROT_NONE, unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_NORESERVE)
	if err != nil {
		return fmt.Errorf("mapping of %s, %d bytes: %w", m.name, m.length, err)
	}
	defer func() { _ = unix.Munmap(b) }()
	if len(data) > 0 {
		if err := unix.Mprotect(b[:roundBlocks(int64(len(data)))], unix.PROT_READ|unix.PROT_WRITE); err != nil {
			return fmt.Errorf("mapping of %s, %d of %d bytes: %w", m.name, len(data), m.length, err)
		}
		copy(b, data)
	}
	return guard(m.name, b, f)
}

func unmap(b []byte) error { return unix.Munmap(b) }

func lockInMemory(b []byte) error { return unix.Mlock(b) }

// lockable returns how many of the bytes the process may lock in memory.
func lockable(bytes int64) int64 {
	var limit unix.Rlimit
	if bytes > 0 && unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit) == nil {
		return int64(min(uint64(bytes), limit.Cur))
	}
	return bytes
}
