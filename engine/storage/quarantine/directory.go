package quarantine

import (
	"fmt"
	"path"
	"strconv"
	"strings"

	"cairn/platform/vfs"
)

// directoriesMax limits the subdirectories of one quarantine directory.
const directoriesMax = 3

// Directory durably creates parent/quarantine/NUMBER-NAME and returns that path, so that the caller
// can move files there without needing space for a copy. It keeps only the three newest such
// directories. If one with this name exists, it is returned, so an interrupted move can be repeated.
func Directory(fs vfs.FS, parent, name string) (string, error) {
	to, err := makeDirectory(fs, path.Join(parent, Dir), name)
	if err != nil {
		return "", fmt.Errorf("create the quarantine directory %s: %w", name, err)
	}
	return to, nil
}

func makeDirectory(fs vfs.FS, dir, name string) (string, error) {
	if err := fs.MkdirAll(dir); err != nil {
		return "", err
	}
	entries, err := fs.List(dir)
	if err != nil {
		return "", err
	}
	var older []string
	var last uint64
	for _, e := range entries {
		digits, rest, _ := strings.Cut(e.Name, "-")
		n, err := strconv.ParseUint(digits, 10, 32)
		if err != nil || !e.IsDir {
			continue
		}
		if rest == name {
			return path.Join(dir, e.Name), fs.SyncDir(dir)
		}
		older, last = append(older, e.Name), max(last, n)
	}
	for _, old := range older[:max(0, len(older)-directoriesMax+1)] {
		if err := vfs.RemoveAll(fs, path.Join(dir, old)); err != nil {
			return "", err
		}
	}
	to := path.Join(dir, fmt.Sprintf("%09d-%s", last+1, name))
	if err := fs.MkdirAll(to); err != nil {
		return "", err
	}
	return to, fs.SyncDir(dir)
}
