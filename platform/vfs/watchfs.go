package vfs

import (
	"io"
	"time"
)

// Wrap returns a file system whose operations the Watch measures. Accesses to a Mapping are not
// measured.
func (w *Watch) Wrap(fs FS) FS { return &trackedFS{fs, w} }

type trackedFS struct {
	fs    FS
	watch *Watch
}

func (w *trackedFS) begin(name string) Pending { return w.watch.dirOf(name).begin() }

func (w *trackedFS) Open(name string, mode Mode) (File, error) {
	dir := w.watch.dirOf(name)
	if dir != nil {
		dir.opening <- struct{}{}
		defer func() { <-dir.opening }()
	}
	defer dir.begin().End()
	f, err := w.fs.Open(name, mode)
	if err != nil {
		return nil, err
	}
	if d, ok := f.(Descriptor); ok {
		return &trackedDescriptor{trackedFile{f, dir}, d}, nil
	}
	return &trackedFile{f, dir}, nil
}

func (w *trackedFS) Rename(oldname, newname string) error {
	defer w.begin(oldname).End()
	return w.fs.Rename(oldname, newname)
}

func (w *trackedFS) Remove(name string) error {
	defer w.begin(name).End()
	return w.fs.Remove(name)
}

func (w *trackedFS) MkdirAll(dir string) error {
	defer w.begin(dir).End()
	return w.fs.MkdirAll(dir)
}

func (w *trackedFS) List(dir string) ([]Info, error) {
	defer w.begin(dir).End()
	return w.fs.List(dir)
}

func (w *trackedFS) Stat(name string) (Info, error) {
	defer w.begin(name).End()
	return w.fs.Stat(name)
}

func (w *trackedFS) SyncDir(dir string) error {
	defer w.begin(dir).End()
	return w.fs.SyncDir(dir)
}

func (w *trackedFS) Lock(name string) (io.Closer, error) {
	defer w.begin(name).End()
	return w.fs.Lock(name)
}

func (w *trackedFS) Modified(name string) (time.Time, error) {
	defer w.begin(name).End()
	return Modified(w.fs, name)
}

func (w *trackedFS) SetModified(name string, at time.Time) error {
	defer w.begin(name).End()
	return SetModified(w.fs, name, at)
}

// allocated assumes that an existing file occupies enough space, if the file system does not say.
func (w *trackedFS) allocated(name string) (int64, error) {
	defer w.begin(name).End()
	return allocatedBytes(w.fs, name)
}

// Usage returns its last result while the disk hangs, because status reports and event loops call
// it. The call may itself be the first that hangs, so it runs on another goroutine. Callers
// ask about a fixed set of directories.
func (w *trackedFS) Usage(dir string) (Usage, error) {
	d := w.watch.dirOf(dir)
	if d == nil {
		return w.fs.Usage(dir)
	}
	d.mu.Lock()
	u, known := d.usage[dir]
	hangs, hung := d.hangs(), d.hung
	d.mu.Unlock()
	if known && hangs {
		return u, nil
	}
	type result struct {
		usage Usage
		err   error
	}
	done := make(chan result, 1)
	go func() {
		pending := d.begin()
		fresh, err := w.fs.Usage(dir)
		pending.End()
		if err == nil {
			d.mu.Lock()
			d.usage[dir] = fresh
			d.mu.Unlock()
		}
		done <- result{fresh, err}
	}()
	if !known {
		hung = nil
	}
	select {
	case r := <-done:
		return r.usage, r.err
	case <-hung:
		return u, nil
	}
}

type trackedFile struct {
	file File
	dir  *watchedDir // nil outside the watched directories
}

type trackedDescriptor struct {
	trackedFile
	Descriptor
}

// unwatch begins an operation on f, and returns the file to which the operation applies.
func unwatch(f File) (File, Pending) {
	if windowed := windowedOf(f); windowed != nil {
		f = windowed.File
	}
	switch f := f.(type) {
	case *trackedFile:
		return f.file, f.dir.begin()
	case *trackedDescriptor:
		return f.file, f.dir.begin()
	}
	return f, Pending{}
}

func (f *trackedFile) ReadAt(p []byte, off int64) (int, error) {
	defer f.dir.begin().End()
	return f.file.ReadAt(p, off)
}

func (f *trackedFile) WriteAt(p []byte, off int64) (int, error) {
	defer f.dir.begin().End()
	f.dir.countWrite()
	return f.file.WriteAt(p, off)
}

func (f *trackedFile) Size() (int64, error) {
	defer f.dir.begin().End()
	return f.file.Size()
}

func (f *trackedFile) Truncate(size int64) error {
	defer f.dir.begin().End()
	return f.file.Truncate(size)
}

func (f *trackedFile) Preallocate(offset, length int64) error {
	defer f.dir.begin().End()
	return f.file.Preallocate(offset, length)
}

func (f *trackedFile) Sync() error {
	defer f.dir.begin().End()
	f.dir.countWrite()
	return f.file.Sync()
}

func (f *trackedFile) Map(length int64) (Mapping, error) {
	defer f.dir.begin().End()
	return f.file.Map(length)
}

func (f *trackedFile) Close() error {
	defer f.dir.begin().End()
	return f.file.Close()
}
