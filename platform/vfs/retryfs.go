package vfs

import (
	"errors"
	"io"
	"io/fs"
	"time"
)

// retryFS is the file system that WithRetries returns.
type retryFS struct {
	inner FS
	*retrier
}

func (f *retryFS) Open(name string, mode Mode) (File, error) {
	file, err := retried(f.retrier, func() (File, error) { return f.inner.Open(name, mode) })
	if err != nil {
		return nil, err
	}
	if d, ok := file.(Descriptor); ok {
		return &retryOSFile{retryFile{file, f.retrier}, d}, nil
	}
	return &retryFile{file, f.retrier}, nil
}

func (f *retryFS) Rename(oldname, newname string) error {
	return f.do(func() error { return f.inner.Rename(oldname, newname) })
}

func (f *retryFS) Remove(name string) error {
	return f.do(func() error { return f.inner.Remove(name) })
}

func (f *retryFS) MkdirAll(dir string) error {
	return f.do(func() error { return f.inner.MkdirAll(dir) })
}

func (f *retryFS) List(dir string) ([]Info, error) {
	return retried(f.retrier, func() ([]Info, error) { return f.inner.List(dir) })
}

func (f *retryFS) Stat(name string) (Info, error) {
	return retried(f.retrier, func() (Info, error) { return f.inner.Stat(name) })
}

// SyncDir is repeated only if the directory could not be opened, so that no sync has run.
func (f *retryFS) SyncDir(dir string) error {
	var syncErr error
	if err := f.do(func() error {
		syncErr = f.inner.SyncDir(dir)
		if at, ok := errors.AsType[*fs.PathError](syncErr); ok && at.Op == "open" {
			return syncErr
		}
		return nil
	}); err != nil {
		return err
	}
	return f.synced(syncErr)
}

func (f *retryFS) Lock(name string) (io.Closer, error) {
	return retried(f.retrier, func() (io.Closer, error) { return f.inner.Lock(name) })
}

func (f *retryFS) Usage(dir string) (Usage, error) {
	return retried(f.retrier, func() (Usage, error) { return f.inner.Usage(dir) })
}

func (f *retryFS) Modified(name string) (time.Time, error) {
	return retried(f.retrier, func() (time.Time, error) { return Modified(f.inner, name) })
}

func (f *retryFS) SetModified(name string, at time.Time) error { return SetModified(f.inner, name, at) }

func (f *retryFS) allocated(name string) (int64, error) {
	return retried(f.retrier, func() (int64, error) { return allocatedBytes(f.inner, name) })
}

type retryFile struct {
	File // Map and Close are not repeated
	*retrier
}

type retryOSFile struct {
	retryFile
	Descriptor
}

func withoutRetries(f File) File {
	if r, ok := f.(*retryOSFile); ok {
		return r.File
	}
	return f
}

func (f *retryFile) ReadAt(p []byte, off int64) (int, error) {
	return retried(f.retrier, func() (int, error) { return f.File.ReadAt(p, off) })
}

func (f *retryFile) WriteAt(p []byte, off int64) (int, error) {
	return retried(f.retrier, func() (int, error) { return f.File.WriteAt(p, off) })
}

func (f *retryFile) Size() (int64, error) { return retried(f.retrier, f.File.Size) }

func (f *retryFile) Truncate(size int64) error {
	return f.do(func() error { return f.File.Truncate(size) })
}

func (f *retryFile) Preallocate(offset, length int64) error {
	return f.do(func() error { return f.File.Preallocate(offset, length) })
}

func (f *retryFile) Sync() error { return f.synced(f.File.Sync()) }
