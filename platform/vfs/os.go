package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
	"unsafe"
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
		err = &fs.PathError{Op: "open", Path: name, Err: syscall.EISDIR}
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

func (osFS) Modified(name string) (time.Time, error) {
	info, err := os.Stat(name)
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

func (osFS) SetModified(name string, at time.Time) error { return os.Chtimes(name, time.Time{}, at) }

func infoOf(info fs.FileInfo) Info {
	if info.IsDir() {
		return Info{Name: info.Name(), IsDir: true}
	}
	return Info{Name: info.Name(), Size: info.Size()}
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
	if err != nil && (errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)) {
		return &spaceError{err: err}
	}
	return err
}

// directAlignment is the alignment that direct I/O needs on devices with sectors of up to 4 KiB.
const directAlignment = 4 << 10

// Aligned returns n zero bytes that are aligned for a file on which BypassCache was called.
func Aligned(n int) []byte {
	b := make([]byte, n+directAlignment)
	skip := int(-uintptr(unsafe.Pointer(&b[0])) % directAlignment)
	return b[skip : skip+n : skip+n]
}
