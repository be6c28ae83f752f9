package vfs

import (
	"errors"
	"io"
	"io/fs"
	"time"
)

// Errors that callers test for with errors.Is. All other file system errors are passed through
// unchanged.
var (
	// ErrNotExist is returned for a name that does not exist. It is fs.ErrNotExist.
	ErrNotExist = fs.ErrNotExist
	// ErrExist is returned by Open with CreateNew if the name already exists. It is fs.ErrExist.
	ErrExist = fs.ErrExist
	// ErrNoSpace is returned by a write or a preallocation when the device or quota is full
	// (ENOSPC, EDQUOT). The error is recoverable: the caller truncates the partial write and
	// rejects the append.
	ErrNoSpace = errors.New("no space left on device")
	// ErrLocked is returned by Lock when another process holds the lock.
	ErrLocked = errors.New("locked by another process")
	// ErrFault is returned when a mapped page cannot be read (SIGBUS), because the file is shorter
	// than the mapping or the device has failed. The caller treats the file's log directory as
	// failed.
	ErrFault = errors.New("mapped page could not be read")
)

// Mode selects how Open opens a file.
type Mode int

const (
	// ReadOnly opens a file that must exist.
	ReadOnly Mode = iota
	// ReadWrite opens a file that must exist for reading and writing.
	ReadWrite
	// Create opens a file for reading and writing, creating it if it does not exist.
	Create
	// CreateNew creates an empty file, and fails with ErrExist if the name exists.
	CreateNew
)

// Info is one directory entry.
type Info struct {
	Name  string // base name
	Size  int64  // bytes; 0 for directories
	IsDir bool
}

// Usage is a device's total size and the space available to an unprivileged user, in bytes.
type Usage struct {
	Total, Free uint64
	// Reserved is the part of Total that is neither used nor Free, such as the blocks for root.
	Reserved uint64
	// Device identifies the device. Directories with the same Device share one flush queue.
	Device uint64
}

// FS is a file system that is passed to a package at construction. Names are slash-separated paths.
// All methods are safe for concurrent use.
//
// Durability: bytes written to a file are durable once File.Sync returns nil. A created, renamed or
// removed name is durable once SyncDir of its directory returns nil. Nothing else is guaranteed,
// and a simulated crash of Mem may lose anything else.
type FS interface {
	Open(name string, mode Mode) (File, error)
	// Rename replaces newname atomically if it exists.
	Rename(oldname, newname string) error
	// Remove unlinks a file or an empty directory. Open files and mappings keep the inode.
	Remove(name string) error
	MkdirAll(dir string) error
	// List returns the entries of dir sorted by name.
	List(dir string) ([]Info, error)
	Stat(name string) (Info, error)
	SyncDir(dir string) error
	// Lock takes an exclusive advisory lock on the file, creating the file if needed. It returns
	// ErrLocked if the lock is already held. Closing the result releases the lock.
	Lock(name string) (io.Closer, error)
	Usage(dir string) (Usage, error)
}

// File is an open file. ReadAt, WriteAt and Sync may be called concurrently; the caller orders
// writes that overlap.
type File interface {
	io.ReaderAt
	// WriteAt writes all of p or returns an error; after an error any prefix of p may be in the
	// file.
	io.WriterAt
	Size() (int64, error)
	// Truncate sets the length; preallocated space beyond it is released.
	Truncate(size int64) error
	// Preallocate reserves [offset, offset+length) on the device without changing the file's length
	// (FALLOC_FL_KEEP_SIZE). It does nothing if the file system does not support that.
	Preallocate(offset, length int64) error
	// Sync makes data and length durable (fdatasync). Never retry after an error: the kernel may
	// have dropped the dirty pages.
	Sync() error
	// Map maps the first length bytes read-only. The mapping stays valid after Close and Remove,
	// until Mapping.Close.
	Map(length int64) (Mapping, error)
	Close() error
}

// Mapping is a read-only memory mapping whose access faults are returned as errors.
type Mapping interface {
	// Len is the mapped length in bytes.
	Len() int64
	// Read calls f with the mapped bytes. The slice must not outlive the call. If a page cannot be
	// read, Read returns ErrFault instead of crashing the process.
	Read(f func(b []byte)) error
	Close() error
}

// Descriptor is implemented by files of the operating system; sockio needs it for sendfile. The
// descriptor stays valid while the File is reachable and not closed.
type Descriptor interface {
	Fd() uintptr
}

// Dated is implemented by file systems that record modification times.
type Dated interface {
	Modified(name string) (time.Time, error)
}

// Modified returns a file's wall-clock modification time, or the zero time if the file system does
// not record it.
func Modified(fs FS, name string) (time.Time, error) {
	if d, ok := fs.(Dated); ok {
		return d.Modified(name)
	}
	return time.Time{}, nil
}

// SetModified sets a file's modification time, if the file system can. The change is not flushed.
func SetModified(fs FS, name string, at time.Time) error {
	if d, ok := fs.(interface{ SetModified(string, time.Time) error }); ok {
		return d.SetModified(name, at)
	}
	return nil
}
