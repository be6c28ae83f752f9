package disktest

import (
	"path"
	"regexp"
	"syscall"

	"cairn/platform/vfs"
)

var (
	randomID     = regexp.MustCompile(`[0-9a-f]{32}`)
	leadingZeros = regexp.MustCompile(`^0+(\d)`)
)

// recorder is a file system that lists the steps of an operation.
type recorder struct {
	vfs.FS
	active  bool
	failing int // the number of the step that fails, from 1
	steps   []string
}

func record(fs vfs.FS, prepare func(vfs.FS) func() error, failing int) ([]string, error) {
	r := &recorder{FS: fs, failing: failing}
	operation := prepare(r)
	r.active = true
	err := operation()
	r.active = false
	return r.steps, err
}

func (r *recorder) Open(name string, mode vfs.Mode) (vfs.File, error) {
	f, err := r.FS.Open(name, mode)
	if err != nil {
		return nil, err
	}
	return recordedFile{f, r, short(name)}, nil
}

func (r *recorder) Rename(from, to string) error {
	return r.stepIfExists(from, "rename "+short(from)+" to "+short(to), func() error { return r.FS.Rename(from, to) })
}

func (r *recorder) Remove(name string) error {
	return r.stepIfExists(name, "remove "+short(name), func() error { return r.FS.Remove(name) })
}

func (r *recorder) SyncDir(dir string) error {
	return r.step("sync "+short(dir)+"/", func() error { return r.FS.SyncDir(dir) })
}

func (r *recorder) stepIfExists(name, description string, do func() error) error {
	if _, err := r.Stat(name); err == nil {
		return r.step(description, do)
	}
	return do()
}

func (r *recorder) step(description string, do func() error) error {
	if r.active {
		r.steps = append(r.steps, description)
		if len(r.steps) == r.failing {
			return syscall.EIO
		}
	}
	return do()
}

type recordedFile struct {
	vfs.File
	recorder *recorder
	name     string
}

func (f recordedFile) Sync() error { return f.recorder.step("sync "+f.name, f.File.Sync) }

func (f recordedFile) Truncate(size int64) error {
	if now, _ := f.Size(); now == size {
		return f.File.Truncate(size)
	}
	return f.recorder.step("truncate "+f.name, func() error { return f.File.Truncate(size) })
}

// short returns the last element of a path, without random parts and padding.
func short(name string) string {
	_, name = path.Split(name)
	return leadingZeros.ReplaceAllString(randomID.ReplaceAllString(name, "ID"), "$1")
}
