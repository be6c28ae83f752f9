package timetest

import (
	"io"
	"os"
	"strings"
	"testing"

	"cairn/platform/vfs"
)

// TempDir returns a directory that ends with the test. It is in memory if the machine allows that.
func TempDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "sim")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// Disks is the file system of a simulated node. The files below Real are in OS, because the raft
// log needs real files. All others are in Mem, where a power cut can lose unflushed writes.
type Disks struct {
	Real    string
	OS, Mem vfs.FS
}

// Of returns the file system that has a file.
func (d Disks) Of(name string) vfs.FS {
	if strings.HasPrefix(name, d.Real) {
		return d.OS
	}
	return d.Mem
}

// Open implements vfs.FS.
func (d Disks) Open(name string, mode vfs.Mode) (vfs.File, error) { return d.Of(name).Open(name, mode) }

// Rename implements vfs.FS.
func (d Disks) Rename(oldname, newname string) error { return d.Of(oldname).Rename(oldname, newname) }

// Remove implements vfs.FS.
func (d Disks) Remove(name string) error { return d.Of(name).Remove(name) }

// MkdirAll implements vfs.FS.
func (d Disks) MkdirAll(dir string) error { return d.Of(dir).MkdirAll(dir) }

// List implements vfs.FS.
func (d Disks) List(dir string) ([]vfs.Info, error) { return d.Of(dir).List(dir) }

// Stat implements vfs.FS.
func (d Disks) Stat(name string) (vfs.Info, error) { return d.Of(name).Stat(name) }

// SyncDir implements vfs.FS.
func (d Disks) SyncDir(dir string) error { return d.Of(dir).SyncDir(dir) }

// Lock implements vfs.FS.
func (d Disks) Lock(name string) (io.Closer, error) { return d.Of(name).Lock(name) }

// Usage implements vfs.FS.
func (d Disks) Usage(dir string) (vfs.Usage, error) { return d.Of(dir).Usage(dir) }
