//go:build !linux

package vfs

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"runtime"
	"syscall"
)

// Other systems run only the client commands, which read and write ordinary files.
var errNeedsLinux = fmt.Errorf("a node's storage needs Linux: %w", errors.ErrUnsupported)

// SyncDir makes the directory's entries durable where that is possible. Windows and some network file
// systems cannot flush a directory.
func (osFS) SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	if runtime.GOOS != "windows" {
		err = d.Sync()
	}
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		err = nil
	}
	return errors.Join(noSpace(err), d.Close())
}

func (f *osFile) Sync() error { return noSpace(f.f.Sync()) }

func (osFS) Lock(string) (io.Closer, error)               { return nil, errNeedsLinux }
func (osFS) Usage(string) (Usage, error)                  { return Usage{}, nil } // unknown
func (*osFile) Preallocate(_, _ int64) error              { return nil }
func (*osFile) mapAt(_, _ int64) (*pages, error)          { return nil, errNeedsLinux }
func (*memMapping) readBeyond([]byte, func([]byte)) error { return errNeedsLinux }

func unmap([]byte) error        { return errNeedsLinux }
func lockInMemory([]byte) error { return errNeedsLinux }
func lockable(int64) int64      { return 0 }
func outOfInodes(error) bool    { return false }
func syncsWhole(File) bool      { return false }
func sameDevice(_, _ File) bool { return false }
func syncWhole(File) error      { return errNeedsLinux }
func dirtyBytes() int64         { return math.MaxInt64 }

// StartWriteBack has an effect only on Linux.
func StartWriteBack(File) {}

// BypassCache has an effect only on Linux.
func BypassCache(File) {}

// WriteBack has an effect only on Linux.
func WriteBack(_ File, _, _ int64) error { return nil }

// DropCache has an effect only on Linux.
func DropCache(_ File, _, _ int64) {}

func isCached(_ File, _, _ int64) bool { return false }

func deviceReads(File) uint64 { return 0 }

// LockDir is not supported.
func LockDir(string) (*os.File, error) { return nil, errNeedsLinux }
