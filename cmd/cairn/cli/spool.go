package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"cairn/platform/vfs"
)

// spoolBytesMax is the maximum size of a pipe given as --file, which is copied to a temporary file.
const spoolBytesMax = 1 << 30

var errSpoolFull = errors.New("a pipe is limited to 1 GiB; save the input to a file")

// Spool copies a stream to a temporary file that has no name, and so disappears with the process.
func Spool(r io.Reader) (*os.File, int64, error) {
	f, err := vfs.CreateNameless("cairn-produce")
	if err != nil {
		return nil, 0, fmt.Errorf("%w; set TMPDIR to a writable directory", err)
	}
	size, err := io.Copy(f, io.LimitReader(r, spoolBytesMax+1))
	if err == nil && size > spoolBytesMax {
		err = fmt.Errorf("%w, or omit --file to stream it", errSpoolFull)
	} else if errors.Is(err, syscall.ENOSPC) {
		err = fmt.Errorf("%w; set TMPDIR to a directory with more space", err)
	}
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, size, nil
}
