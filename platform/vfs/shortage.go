package vfs

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"
)

// Resource is something that a file operation can temporarily lack. Its text completes "out of".
type Resource string

// The resources.
const (
	Descriptors       Resource = "file descriptors"         // EMFILE
	SystemDescriptors Resource = "system-wide file handles" // ENFILE
	KernelMemory      Resource = "kernel memory"            // ENOMEM
	Space             Resource = "disk space"               // ENOSPC
	Inodes            Resource = "inodes"                   // ENOSPC on a file system without free inodes
	Quota             Resource = "disk quota"               // EDQUOT
)

// Lacked returns the resource for lack of which an operation has failed, or "". It is "" for a failed
// sync whatever the cause, because the kernel may have dropped the data.
func Lacked(err error) Resource {
	switch {
	case err == nil || hasSyncError(err):
	case errors.Is(err, syscall.EMFILE) || errors.Is(err, ErrCacheFull):
		return Descriptors
	case errors.Is(err, syscall.ENFILE):
		return SystemDescriptors
	case errors.Is(err, syscall.ENOMEM):
		return KernelMemory
	case errors.Is(err, syscall.EDQUOT):
		return Quota
	case errors.Is(err, errNoInodes):
		return Inodes
	case errors.Is(err, syscall.ENOSPC) || errors.Is(err, ErrNoSpace):
		return Space
	}
	return ""
}

// awaited reports whether operations wait for the resource. They do not wait for disk space, because
// the caller may be the one who must free it.
func (r Resource) awaited() bool {
	return r == Descriptors || r == SystemDescriptors || r == KernelMemory
}

func hasSyncError(err error) bool {
	switch e := err.(type) { //nolint:errorlint // errors.As would find only the first PathError
	case *fs.PathError:
		return e.Op == "sync" || e.Op == "fdatasync" || e.Op == "sync_file_range"
	case interface{ Unwrap() error }:
		return hasSyncError(e.Unwrap())
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(e.Unwrap(), hasSyncError)
	}
	return false
}

var errNoInodes = errors.New("the file system has no free inodes")
