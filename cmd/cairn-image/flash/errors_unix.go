//go:build unix

package flash

import "syscall"

// systemErrors maps the package's errors to this system's error codes.
var systemErrors = map[error][]syscall.Errno{
	// A disk that was unplugged has size 0, so Linux reports ENOSPC.
	ErrGone:     {syscall.EIO, syscall.ENXIO, syscall.ENODEV, syscall.ENOSPC},
	ErrReadOnly: {syscall.EROFS},
	ErrDenied:   {syscall.EACCES, syscall.EPERM},
	ErrBusy:     {syscall.EBUSY},
}
