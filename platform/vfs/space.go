package vfs

import (
	"errors"
	"io/fs"
	"syscall"
)

// FoundNoSpace reports whether a write or open through package os failed because the device is
// full. Such an operation can be retried once space is free. The result is false for a failed sync,
// after which data may be lost.
//
// FoundNoSpace is for errors from libraries that do their own I/O. An FS returns ErrNoSpace
// instead.
func FoundNoSpace(err error) bool {
	var at *fs.PathError
	return errors.As(err, &at) && (at.Op == "write" || at.Op == "open") && (errors.Is(at.Err, syscall.ENOSPC) || errors.Is(at.Err, syscall.EDQUOT))
}
