// Package quarantine keeps copies of corrupt files before a repair replaces them, for an admin to
// inspect. Nothing reads the copies again.
//
// It starts no goroutine, and must not know the files' formats.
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
	// filesMax is how many copies one directory holds: a failing device must not fill itself.
	filesMax = 8
	// spareFactor is how many times a file's size must be free for a copy to be made.
	spareFactor = 4
)

// Copy copies a file to parent/quarantine/NUMBER-NAME and returns that path. It deletes the oldest
// copies beyond eight. It returns vfs.ErrNoSpace if the device is short of space.
func Copy(fs vfs.FS, parent, name string) (string, error) {
	to, err := copyInto(fs, path.Join(parent, Dir), name)
	if err != nil {
		return "", fmt.Errorf("quarantine %s: %w", name, err)
	}
	return to, nil
}

// Describe makes a Copy and returns a clause about it for a report. A repair goes on without a copy.
func Describe(fs vfs.FS, parent, name string) string {
	to, err := Copy(fs, parent, name)
	if err != nil {
		return "the corrupt file could not be kept: " + err.Error()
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
