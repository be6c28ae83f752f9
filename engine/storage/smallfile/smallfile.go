// Package smallfile protects the small text files of a data directory against corruption. Their
// formats have no checksum and must stay readable for older releases, so each file NAME gets a
// redundant copy NAME.copy with a checksum. FORMAT.md has the details.
//
// The package starts no goroutine, and must not interpret the files' contents.
package smallfile

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path"
	"sync"

	"cairn/engine/storage/damage"
	"cairn/engine/storage/quarantine"
	"cairn/platform/vfs"
)

// CopySuffix is appended to a file's name to name its redundant copy.
const CopySuffix = ".copy"

// ownerRemedy replaces File.Remedy if permission is denied. The content is then probably intact, and
// must not be given up.
const ownerRemedy = "run cairn as the user that owns the data directory, or give that user all files in it with chown -R"

// File describes one kind of protected file.
type File struct {
	Name     string
	BytesMax int64
	// Validate returns an error if the content does not parse.
	Validate func(content []byte) error
	// Remedy tells an admin what to do when no good copy exists.
	Remedy string
}

// Read returns the verified content of the file in dir, which comes from the redundant copy if the
// file is corrupt. It writes nothing, so the caller needs no lock on the directory. Errors:
// vfs.ErrNotExist, *CorruptError.
func (f File) Read(fs vfs.FS, dir string) ([]byte, error) {
	s, err := f.load(fs, dir, nil)
	return s.content, err
}

// Write durably replaces the file in dir, and then its redundant copy. The old copy is removed
// first, so that a repair after a crash cannot restore the old content. Use Dir.Write instead if
// Dir.Verify may run concurrently on the same file.
func (f File) Write(fs vfs.FS, dir string, content []byte) error {
	name := path.Join(dir, f.Name)
	if err := removeCopy(fs, name); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	if err := vfs.WriteFile(fs, name, content); err != nil {
		return err
	}
	// on an error, the next Dir.Verify writes the copy
	_ = vfs.WriteFile(fs, name+CopySuffix, encodeCopy(content))
	return nil
}

func removeCopy(fs vfs.FS, name string) error {
	err := fs.Remove(name + CopySuffix)
	if errors.Is(err, vfs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return fs.SyncDir(path.Dir(name))
}

// state holds the bytes of a file and of its redundant copy as read from disk, and the result of
// checking them.
type state struct {
	verdict
	file, stored []byte
}

// load reads a file and checks it against its redundant copy. The last argument is the content that
// this process last saw in the file, or nil. It is used if the redundant copy is missing or
// unusable.
func (f File) load(fs vfs.FS, dir string, remembered []byte) (s state, err error) {
	name := path.Join(dir, f.Name)
	file, readErr := readFromDevice(fs, name, f.BytesMax)
	switch {
	case errors.Is(readErr, vfs.ErrNotExist):
		return s, readErr
	case errors.Is(readErr, os.ErrPermission):
		s.fileCause = readErr.Error()
		return s, fmt.Errorf("%w; %s", readErr, ownerRemedy)
	}
	s.file = file
	s.stored, _ = readFromDevice(fs, name+CopySuffix, f.BytesMax+sha256.Size) // an unreadable copy counts as missing
	s.verdict = resolve(s.file, s.stored, f.Validate)
	if _, known := decodeCopy(s.stored, s.file); !known && remembered != nil {
		v := resolve(s.file, encodeCopy(remembered), f.Validate)
		s.content, s.fileCause = v.content, v.fileCause
	}
	if readErr != nil {
		if s.fileCause = readErr.Error(); s.content == nil {
			return s, readErr
		}
	}
	if s.content != nil {
		return s, nil
	}
	corrupt := &CorruptError{Path: name, Cause: s.fileCause, Remedy: f.Remedy}
	if len(s.stored) > sha256.Size {
		corrupt.Position = firstDifference(s.file, s.stored[sha256.Size:])
	}
	return s, corrupt
}

// readFromDevice reads a whole file from disk, bypassing the page cache.
func readFromDevice(fs vfs.FS, name string, bytesMax int64) ([]byte, error) {
	f, err := fs.Open(name, vfs.ReadOnly)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	vfs.DropCache(f, 0, 0)
	b, err := io.ReadAll(io.NewSectionReader(f, 0, bytesMax+1))
	switch {
	case err != nil:
		return nil, err
	case int64(len(b)) > bytesMax:
		return nil, fmt.Errorf("%s has more than %d bytes", name, bytesMax)
	}
	return b, nil
}

// Dir verifies and repairs the protected files of one directory, which the process has locked. It
// keeps their content in memory as a third copy. All methods may be called from any goroutine.
type Dir struct {
	fs      vfs.FS
	path    string
	log     *slog.Logger
	history damage.History

	mu         sync.Mutex // protects remembered, and orders writes and repairs of the files
	remembered map[string][]byte
}

// NewDir returns a Dir. It does no I/O.
func NewDir(fs vfs.FS, dir string, log *slog.Logger) *Dir {
	return &Dir{fs: fs, path: dir, log: log, remembered: map[string][]byte{}}
}

// Write calls File.Write for this directory. It may run concurrently with Verify.
func (d *Dir) Write(f File, content []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.remembered, f.Name)
	if err := f.Write(d.fs, d.path, content); err != nil {
		return err
	}
	d.remembered[f.Name] = content
	return nil
}

// Verify reads each file and its copy from the device, and rewrites whichever is corrupt. It creates
// copies that are missing or out of date, and otherwise writes nothing. Files that do not exist are
// skipped.
func (d *Dir) Verify(files ...File) (result damage.Result) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range files {
		s, err := f.load(d.fs, d.path, d.remembered[f.Name])
		name := path.Join(d.path, f.Name)
		if errors.Is(err, vfs.ErrNotExist) {
			delete(d.remembered, f.Name)
			_ = removeCopy(d.fs, name) // on error, the next Verify tries again
			continue
		}
		result.Files++
		result.Bytes += int64(len(s.file) + len(s.stored))
		if err != nil {
			if errors.Is(err, os.ErrPermission) {
				f.Remedy = ownerRemedy
			}
			result.Reports = append(result.Reports, damage.Report{Path: name, Cause: cmp.Or(s.fileCause, err.Error()), State: damage.Unrepairable, Detail: f.Remedy})
			continue
		}
		d.remembered[f.Name] = s.content
		result.Reports = append(result.Reports, d.repair(name, &s)...)
	}
	for _, r := range result.Reports {
		d.log.Error("corrupt file", "file", r.Path, "position", r.Position, "cause", r.Cause, "state", r.State, "detail", r.Detail)
	}
	d.history.Add(result.Reports...)
	return result
}

// repair rewrites the file and its redundant copy as needed, so that both hold s.content.
func (d *Dir) repair(name string, s *state) (reports []damage.Report) {
	if s.fileCause != "" {
		r := d.rewrite(name, s.file, s.content, s.fileCause)
		if reports = append(reports, r); r.State != damage.Repaired {
			return reports // leave the redundant copy alone: it may be the only good version
		}
	}
	want := encodeCopy(s.content)
	if s.copyCause != "" {
		return append(reports, d.rewrite(name+CopySuffix, s.stored, want, s.copyCause))
	}
	if !bytes.Equal(s.stored, want) {
		if err := vfs.WriteFile(d.fs, name+CopySuffix, want); err != nil {
			d.log.Warn("cannot write the redundant copy of a file; the next scrub tries again", "file", name, "error", err)
		}
	}
	return reports
}

func (d *Dir) rewrite(name string, is, want []byte, cause string) damage.Report {
	r := damage.Report{Path: name, Position: firstDifference(is, want), Cause: cause, State: damage.Repaired}
	r.Detail = "rewritten from a verified copy; " + quarantine.Describe(d.fs, d.path, name)
	if err := vfs.WriteFile(d.fs, name, want); err != nil {
		r.State, r.Detail = damage.Repairing, "a good copy exists, and the next scrub or start retries the repair: "+err.Error()
	}
	return r
}

// Reports lists the corruption that Verify has found.
func (d *Dir) Reports() []damage.Report { return d.history.Reports() }
