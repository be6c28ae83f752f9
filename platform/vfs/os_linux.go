package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// Permissions of new files and directories. Users outside the owner's group get no access, because
// records may be confidential.
const (
	permFile fs.FileMode = 0o640
	permDir  fs.FileMode = 0o750
)

// OS returns the operating system's file system. The value is stateless and comparable.
func OS() FS { return osFS{} }

type osFS struct{}

// Open opens a regular file. A directory is refused with EISDIR in every mode, so that a misnamed
// path fails here and not at its first read.
func (osFS) Open(name string, mode Mode) (File, error) {
	flag, err := openFlag(name, mode)
	if err != nil {
		return nil, err
	}
	f, err := os.OpenFile(name, flag, permFile)
	if err != nil {
		return nil, noSpace(err)
	}
	info, err := f.Stat()
	if err == nil && info.IsDir() {
		err = &fs.PathError{Op: "open", Path: name, Err: unix.EISDIR}
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return &osFile{f: f}, nil
}

func openFlag(name string, mode Mode) (int, error) {
	switch mode {
	case ReadOnly:
		return os.O_RDONLY, nil
	case ReadWrite:
		return os.O_RDWR, nil
	case Create:
		return os.O_RDWR | os.O_CREATE, nil
	case CreateNew:
		return os.O_RDWR | os.O_CREATE | os.O_EXCL, nil
	default:
		return 0, &fs.PathError{Op: "open", Path: name, Err: fmt.Errorf("mode %d: %w", mode, fs.ErrInvalid)}
	}
}

func (osFS) Rename(oldname, newname string) error { return noSpace(os.Rename(oldname, newname)) }

func (osFS) Remove(name string) error { return os.Remove(name) }

func (osFS) MkdirAll(dir string) error { return noSpace(os.MkdirAll(dir, permDir)) }

// List skips entries that are removed concurrently.
func (osFS) List(dir string) ([]Info, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	infos := make([]Info, 0, len(entries))
	for _, e := range entries {
		info, err := os.Stat(filepath.Join(dir, e.Name()))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		infos = append(infos, infoOf(info))
	}
	return infos, nil
}

func (osFS) Stat(name string) (Info, error) {
	info, err := os.Stat(name)
	if err != nil {
		return Info{}, err
	}
	return infoOf(info), nil
}

func (osFS) allocated(name string) (int64, error) {
	var s unix.Stat_t
	err := unix.Stat(name, &s)
	return s.Blocks * 512, err // stat(2) always counts 512-byte blocks
}

func (osFS) Modified(name string) (time.Time, error) {
	info, err := os.Stat(name)
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

func infoOf(info fs.FileInfo) Info {
	if info.IsDir() {
		return Info{Name: info.Name(), IsDir: true}
	}
	return Info{Name: info.Name(), Size: info.Size()}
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
	return Usage{Total: fsStat.Blocks * unit, Free: fsStat.Bavail * unit, Device: uint64(stat.Dev)}, nil //nolint:unconvert // as above
}

// osFile keeps the *os.File rather than a bare descriptor, because the garbage collector closes an
// unreachable *os.File and its descriptor number is then reused.
type osFile struct {
	f *os.File
}

var (
	_ File       = (*osFile)(nil)
	_ Descriptor = (*osFile)(nil)
)

// Fd returns the descriptor, which is valid while the file is reachable and open. The caller must
// keep the File alive until its system call returns.
func (f *osFile) Fd() uintptr { return f.f.Fd() }

// ReadAt calls pread(2) until p is full or the file ends (io.EOF).
func (f *osFile) ReadAt(p []byte, off int64) (int, error) { return f.f.ReadAt(p, off) }

// WriteAt calls pwrite(2) until all of p is written.
func (f *osFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.f.WriteAt(p, off)
	return n, noSpace(err)
}

func (f *osFile) Size() (int64, error) {
	info, err := f.f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func (f *osFile) Truncate(size int64) error { return noSpace(f.f.Truncate(size)) }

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

func (f *osFile) Map(length int64) (Mapping, error) {
	if err := checkMapLength(f.f.Name(), length); err != nil {
		return nil, err
	}
	if length == 0 {
		return newPages(f.f.Name(), nil), nil
	}
	m, err := f.mapAt(0, length)
	if err != nil {
		return nil, err
	}
	return m, nil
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

func (f *osFile) Close() error { return noSpace(f.f.Close()) }

// checkMapLength rejects a length that does not fit into an int. On 32-bit systems a file can be
// much larger than a mapping.
func checkMapLength(name string, length int64) error {
	if length < 0 || int64(int(length)) != length {
		return &fs.PathError{Op: "mmap", Path: name, Err: fmt.Errorf("length %d: %w", length, fs.ErrInvalid)}
	}
	return nil
}

// spaceError wraps an operating system error so that it also matches ErrNoSpace. The message is
// unchanged.
type spaceError struct{ err error }

func (e *spaceError) Error() string   { return e.err.Error() }
func (e *spaceError) Unwrap() []error { return []error{e.err, ErrNoSpace} }

// noSpace makes ENOSPC and EDQUOT errors match ErrNoSpace.
func noSpace(err error) error {
	if err != nil && (errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)) {
		return &spaceError{err: err}
	}
	return err
}
