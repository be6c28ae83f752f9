package probe

import (
	"errors"
	"os"
	"syscall"
)

// openDirect opens a file for reads that bypass the page cache (O_DIRECT in open(2)). It returns
// nil if the file system does not support that.
func openDirect(name string) (*os.File, error) {
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_DIRECT, 0)
	if errors.Is(err, syscall.EINVAL) {
		return nil, nil
	}
	return f, err
}
