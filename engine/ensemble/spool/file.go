package spool

import (
	"errors"
	"fmt"
	"io"
	"path"

	"cairn/platform/vfs"
)

// spooled is a temporary file in the spool directory.
type spooled struct {
	fs   vfs.FS
	name string
	f    vfs.File
	end  func() // called after the file is deleted; may be nil
}

// create creates an empty file in the spool directory.
func (s *Spool) create(name string) (*spooled, error) {
	name = path.Join(s.cfg.Dir, name)
	f, err := s.cfg.FS.Open(name, vfs.Create)
	if err == nil {
		err = f.Truncate(0)
	}
	if err != nil {
		return nil, fmt.Errorf("temporary backup file %s: %w", name, err)
	}
	return &spooled{fs: s.cfg.FS, name: name, f: f}, nil
}

func (s *spooled) reader() (*io.SectionReader, error) {
	size, err := s.f.Size()
	if err != nil {
		return nil, fmt.Errorf("temporary backup file %s: %w", s.name, err)
	}
	return io.NewSectionReader(s.f, 0, size), nil
}

// drop closes and deletes the file.
func (s *spooled) drop() error {
	err := errors.Join(s.f.Close(), s.fs.Remove(s.name))
	if s.end != nil {
		s.end()
	}
	return err
}

// Close closes and deletes the file. It implements io.Closer for the file's reader.
func (s *spooled) Close() error { return s.drop() }
