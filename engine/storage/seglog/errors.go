package seglog

import (
	"errors"
	"fmt"

	"cairn/platform/vfs"
)

// Errors that callers tell apart with errors.Is.
var (
	// ErrFull means that the device is full, apart from reserved space. Nothing was written, and
	// the append may be retried when space has been freed.
	ErrFull = errors.New("log directory full")
	// ErrTooManyFiles means that too many files are in use to keep another segment open. A retry
	// succeeds once some are released.
	ErrTooManyFiles = vfs.ErrCacheFull
	// ErrCorrupt means that data known to be durable is corrupt. Every such error is a
	// *CorruptionError.
	ErrCorrupt = errors.New("corrupt log")
	// ErrFailed means that the log directory has failed: a write, flush or read returned an error
	// other than lack of space. The directory stays failed until the process restarts.
	ErrFailed = errors.New("log directory failed")
	// ErrOutOfRange means that an offset is below the log start offset or beyond the log end
	// offset, or was truncated or deleted after the view was taken. In the latter case, retry with
	// a newer view.
	ErrOutOfRange = errors.New("offset out of range")
	// ErrClosed means that the log or its directory was closed or deleted.
	ErrClosed = errors.New("log closed")
	// ErrExist is returned by Create if the partition exists, and by Open if it is already open.
	ErrExist = errors.New("partition directory exists")
	// ErrNotExist is returned by Open if the partition does not exist.
	ErrNotExist = errors.New("no such partition directory")
	// ErrInvalid means that the caller passed invalid input, such as batches that are out of order,
	// incomplete or too large.
	ErrInvalid = errors.New("invalid append")
	// ErrForeign is returned by OpenDir for a directory of another cluster, node or format.
	ErrForeign = errors.New("log directory belongs to another cluster or node, or has an unsupported format")
)

// syncError wraps an error from fsync. Dir.check always fails the directory for it, even for
// ENOSPC: the kernel may have dropped the dirty pages, and a second fsync would falsely report
// success.
type syncError struct{ cause error }

func (e *syncError) Error() string { return "sync: " + e.cause.Error() }

func (e *syncError) Unwrap() error { return e.cause }

// synced wraps the result of a sync in a syncError, or returns nil.
func synced(err error) error {
	if err == nil {
		return nil
	}
	return &syncError{err}
}

// syncDir makes the names in a directory durable.
func syncDir(fs vfs.FS, name string) error { return synced(fs.SyncDir(name)) }

// CorruptionError describes corruption in a file. It matches ErrCorrupt.
type CorruptionError struct {
	File     string // path of the file
	Position int64  // byte position at which the corruption starts
	Err      error  // what is wrong there
}

// Error returns the file, the position and the cause.
func (e *CorruptionError) Error() string {
	return fmt.Sprintf("corrupt log: %s at byte %d: %v", e.File, e.Position, e.Err)
}

// Is reports whether target is ErrCorrupt.
func (e *CorruptionError) Is(target error) bool { return target == ErrCorrupt }

// Unwrap returns what is wrong at the position.
func (e *CorruptionError) Unwrap() error { return e.Err }
