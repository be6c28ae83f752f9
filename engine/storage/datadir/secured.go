package datadir

import (
	"fmt"
	"regexp"

	"cairn/platform/vfs"
)

// formatSecured is the version of the data directory's layout while the cluster has an active
// security policy. The files are the same as in version 1, but the releases that would ignore the
// policy refuse to open the directory.
const formatSecured = 2

var formatLine = regexp.MustCompile(`(?m)^[ \t]*format[ \t]*=.*$`)

// SetSecured records in box.toml whether the node's cluster has an active security policy. If the
// file must change, SetSecured passes the new content to the write function.
func SetSecured(fs vfs.FS, dir string, secured bool, write func(content []byte) error) error {
	format := Format
	if secured {
		format = formatSecured
	}
	b, err := Protected.Read(fs, dir)
	if err != nil {
		return fmt.Errorf("read the node's identity: %w", err)
	}
	if id, err := parse(string(b)); err != nil || id.format == format {
		return err
	}
	return write(formatLine.ReplaceAll(b, fmt.Appendf(nil, "format = %d", format)))
}
