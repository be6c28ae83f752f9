// Package firstboot carries a site file from the boot partition to a new cluster:
//
//  1. At boot, [Site.Take] checks the files, copies them to the data partition, and wipes the
//     originals, which any computer could read.
//  2. Once the node is ready, [Site.Apply] offers them to the node, which decides whether its cluster
//     is new. It then wipes the copies.
//
// A power cut at any point repeats a step. The package does not parse the files, and starts no goroutine.
package firstboot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"cairn/platform/vfs"
)

// The files on the boot partition. FAT ignores case, and some editors append .txt.
const (
	FileName      = "site.toml"
	VariablesName = "site-variables.toml"
)

// Empty files that mark a state.
const (
	// unwipedMark is among the copies while the originals may still exist, whole or in part.
	unwipedMark = "unwiped"
	// firstMark is beside the copies' directory, so that it outlasts their replacement. It means that
	// the machine had a site file before its node first started.
	firstMark = "site-file.first"
)

// folders hold what a site file refers to. Nothing else is copied or wiped, so nothing else is read.
var folders = []string{"secrets", "models", "steps"}

// ReadFile reads one of the files, up to one byte past bytesMax. The name has slashes.
type ReadFile func(name string, bytesMax int64) ([]byte, error)

// Send offers a parsed site file to the node. The outcome is a sentence for the log.
type Send func(ctx context.Context, socket string, firstBoot bool) (outcome string, err error)

// Load parses the site file.
type Load func(ReadFile) (Send, error)

// Site is a machine's site file.
type Site struct {
	// Boot is the boot partition's directory. Kept is the directory for the copies.
	Boot, Kept string
	// Change calls a function while the boot partition is writable.
	Change func(func() error) error
	// Wipe overwrites a file of the given size, and deletes it.
	Wipe func(name string, size int) error
	Load Load
}

// Take moves the files to the data partition. It leaves a wrong file where its owner can correct it.
// firstBoot tells whether the node has never started.
func (s *Site) Take(firstBoot bool) error {
	if err := errors.Join(s.wipeTree(s.Kept+".new"), s.wipeTree(s.Kept+".old")); err != nil {
		return err
	}
	if s.unwiped() {
		return s.wipeOriginals()
	}
	if find(s.Boot, FileName) == "" {
		return nil
	}
	if firstBoot { // also for a corrected file at a later boot
		if err := mark(filepath.Dir(s.Kept), firstMark); err != nil {
			return err
		}
	}
	if _, err := s.Load(reader(s.Boot)); err != nil {
		return err
	}
	if err := s.copyOriginals(); err != nil {
		return fmt.Errorf("save the site file: %w", err)
	}
	return s.wipeOriginals()
}

// Pending reports whether Apply has work to do.
func (s *Site) Pending() bool { return find(s.Kept, FileName) != "" }

// Apply offers the file to the node. Unless that fails, it wipes the copies, applied or not.
func (s *Site) Apply(ctx context.Context, socket string) (outcome string, _ error) {
	first := find(filepath.Dir(s.Kept), firstMark)
	send, err := s.Load(reader(s.Kept))
	if err == nil {
		outcome, err = send(ctx, socket, first != "")
	}
	if err == nil && s.unwiped() {
		err = s.wipeOriginals()
	}
	if err == nil && first != "" {
		err = os.Remove(first)
	}
	if err != nil {
		return "", err
	}
	return outcome, s.discard()
}

func (s *Site) originals() (names []string) {
	entries, _ := os.ReadDir(s.Boot) // an unusable boot partition is reported elsewhere
	for _, e := range entries {
		// An editor's backup, such as site.toml~, has the same secrets.
		if name := strings.ToLower(e.Name()); strings.HasPrefix(name, FileName) || strings.HasPrefix(name, VariablesName) || slices.Contains(folders, name) {
			names = append(names, e.Name())
		}
	}
	return names
}

func (s *Site) copyOriginals() error {
	next := s.Kept + ".new"
	err := os.Mkdir(next, 0o700)
	for _, name := range s.originals() {
		err = errors.Join(err, copyTree(s.Boot, next, name))
	}
	if err = errors.Join(err, mark(next, unwipedMark)); err != nil {
		return err
	}
	if err := s.discard(); err != nil {
		return err
	}
	return errors.Join(os.Rename(next, s.Kept), s.syncParent())
}

func copyTree(from, to, root string) error {
	return fs.WalkDir(os.DirFS(from), root, func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := filepath.Join(to, name)
		if e.IsDir() {
			return errors.Join(os.Mkdir(target, 0o700), vfs.OS().SyncDir(filepath.Dir(target)))
		}
		in, err := os.Open(filepath.Join(from, name))
		if err != nil {
			return err
		}
		defer func() { _ = in.Close() }() // read-only
		return create(target, in)
	})
}

func create(name string, content io.Reader) error {
	out, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, content)
	return errors.Join(err, out.Sync(), out.Close(), vfs.OS().SyncDir(filepath.Dir(name)))
}

func (s *Site) wipeOriginals() error {
	err := s.Change(func() (err error) {
		for _, name := range s.originals() {
			err = errors.Join(err, s.wipeTree(filepath.Join(s.Boot, name)))
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("wipe the site file and its secrets: %w", err)
	}
	return errors.Join(os.Remove(filepath.Join(s.Kept, unwipedMark)), vfs.OS().SyncDir(s.Kept))
}

// discard renames the copies first, so that a half-wiped file is never applied.
func (s *Site) discard() error {
	if err := os.Rename(s.Kept, s.Kept+".old"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := s.syncParent(); err != nil {
		return err
	}
	return s.wipeTree(s.Kept + ".old")
}

func (s *Site) wipeTree(root string) error {
	err := filepath.Walk(root, func(name string, info fs.FileInfo, err error) error {
		if err != nil || !info.Mode().IsRegular() {
			return err
		}
		return s.Wipe(name, int(info.Size()))
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.RemoveAll(root)
}

func (s *Site) syncParent() error { return vfs.OS().SyncDir(filepath.Dir(s.Kept)) }

func (s *Site) unwiped() bool { return find(s.Kept, unwipedMark) != "" }

func mark(dir, name string) error { return create(filepath.Join(dir, name), strings.NewReader("")) }

// find returns the path of a file below dir, in any case and possibly with .txt, or "".
func find(dir, name string) string {
	for part := range strings.SplitSeq(name, "/") {
		entries, _ := os.ReadDir(dir) // an unreadable directory has no such file
		i := slices.IndexFunc(entries, func(e fs.DirEntry) bool {
			return strings.EqualFold(e.Name(), part) || strings.EqualFold(e.Name(), part+".txt")
		})
		if i < 0 {
			return ""
		}
		dir = filepath.Join(dir, entries[i].Name())
	}
	return dir
}

func reader(dir string) ReadFile {
	return func(name string, bytesMax int64) ([]byte, error) {
		name = path.Clean(strings.ReplaceAll(name, `\`, "/"))
		if folder, _, _ := strings.Cut(strings.ToLower(name), "/"); name != FileName && name != VariablesName && !slices.Contains(folders, folder) {
			return nil, fmt.Errorf("%s is not in one of the boot partition's folders %s", name, strings.Join(folders, ", "))
		}
		found := find(dir, name)
		if found == "" {
			return nil, fmt.Errorf("%s: %w", name, fs.ErrNotExist)
		}
		f, err := os.Open(found)
		if err != nil {
			return nil, err
		}
		defer func() { _ = f.Close() }() // read-only
		return io.ReadAll(io.LimitReader(f, bytesMax+1))
	}
}
