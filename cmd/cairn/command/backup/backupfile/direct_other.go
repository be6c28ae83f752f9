//go:build !linux

package backupfile

import "errors"

const directIO = 0

// setFlags fails, so that the backup is written through the page cache.
func (*writeBehind) setFlags(uintptr) error { return errors.ErrUnsupported }
