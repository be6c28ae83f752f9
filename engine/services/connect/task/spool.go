package task

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path"

	"cairn/platform/vfs"
)

// spoolsPerDisk limits a spooled input to a share of the disk, so that a source never waits for
// more space than a disk within its budget has.
const spoolsPerDisk = 32

// Spool keeps inputs that exceed a task's memory in temporary files.
type Spool struct {
	FS  vfs.FS
	Dir string
}

// Create returns a file for an input of the given size, which disappears when it is closed. It
// returns nil if the disk is too small for the input, so that waiting would not help.
func (s *Spool) Create(size int) (vfs.File, error) {
	usage, err := s.FS.Usage(s.Dir)
	switch {
	case err != nil:
		return nil, err
	case uint64(size) > usage.Total/spoolsPerDisk:
		return nil, nil
	case usage.Free < 2*uint64(size): // the input also becomes records
		return nil, fmt.Errorf("%s needs %d free bytes, and has %d: %w", s.Dir, 2*size, usage.Free, vfs.ErrNoSpace)
	}
	name := path.Join(s.Dir, "spool-"+rand.Text())
	file, err := s.FS.Open(name, vfs.CreateNew)
	if err != nil {
		return nil, err
	}
	if err := s.FS.Remove(name); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
