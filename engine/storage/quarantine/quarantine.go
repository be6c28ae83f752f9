// Package quarantine saves copies of corrupt files before a repair replaces them, so that an admin
// can inspect them. cairn never reads the copies.
//
// The package starts no goroutine, and must not depend on the files' formats.
package quarantine

import (
	"errors"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"

	"cairn/platform/vfs"
)

const (
	// Dir is the name of the directory that holds the copies.
	Dir = "quarantine"
	// filesMax limits the copies in one directory, so that a failing disk does not fill up with
	// them.
	filesMax = 8
	// A file is copied only if the free space is at least spareFactor times the file's size.
	spareFactor = 4
)

// Copy copies a file to parent/quarantine/NUMBER-NAME and returns that path. It keeps only the
// eight newest copies. It returns vfs.ErrNoSpace if the disk is short of space.
func Copy(fs vfs.FS, parent, name string) (string, error) {
	to, err := copyInto(fs, path.Join(parent, Dir), name)
	if err != nil {
		return "", fmt.Errorf("quarantine %s: %w", name, err)
	}
	return to, nil
}

// Describe calls Copy and returns text for a damage report: where the copy is, or why copying
// failed. A failed copy does not stop a repair.
func Describe(fs vfs.FS, parent, name string) string {
	to, err := Copy(fs, parent, name)
	if err != nil {
		return "the corrupt file could not be kept for inspection: " + err.Error()
	}
	return "the corrupt file is kept as " + to
}

func copyInto(fs vfs.FS, dir, name string) (to string, err error) {
	from, err := fs.Open(name, vfs.ReadOnly)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	size, err := from.Size()
	if err != nil {
		return "", err
	}
	if err := fs.MkdirAll(dir); err != nil {
		return "", err
	}
	number, err := prune(fs, dir)
	if err != nil {
		return "", err
	}
	if u, err := fs.Usage(dir); err == nil && u.Free/spareFactor < uint64(size) {
		return "", vfs.ErrNoSpace
	}
	to = path.Join(dir, fmt.Sprintf("%09d-%s", number, path.Base(name)))
	return to, vfs.ReplaceFile(fs, to, func(w io.Writer) error {
		_, err := io.Copy(w, io.NewSectionReader(from, 0, size))
		return err
	})
}

// prune deletes the oldest copies so that one more fits, and returns the number of the next one.
func prune(fs vfs.FS, dir string) (next uint64, err error) {
	entries, err := fs.List(dir)
	if err != nil {
		return 0, err
	}
	var copies []string
	for _, e := range entries {
		digits, _, _ := strings.Cut(e.Name, "-")
		if n, err := strconv.ParseUint(digits, 10, 32); err == nil && !e.IsDir {
			copies, next = append(copies, e.Name), max(next, n)
		}
	}
	for _, name := range copies[:max(0, len(copies)-filesMax+1)] {
		if err := fs.Remove(path.Join(dir, name)); err != nil {
			return 0, err
		}
	}
	return next + 1, nil
}
