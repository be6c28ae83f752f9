package vfs

import (
	"io/fs"
	"sync"
)

// Volume makes all files and names of one file system durable at once (syncfs). That replaces a device
// flush for each file, but also waits for whatever other programs have written. It is safe for
// concurrent use.
type Volume struct {
	file   File
	native bool // the file is one of the operating system

	// mu is held during a sync, because the kernel reports an error to only one of two concurrent calls.
	mu     sync.Mutex
	proven bool  // a sync has succeeded, so later errors are new
	err    error // of the first failed sync
}

// OpenVolume returns the file system that holds the named file. It returns nil if the file cannot be
// opened, or if a sync of that file system would promise less than File.Sync.
func OpenVolume(fsys FS, name string) *Volume {
	f, err := fsys.Open(name, ReadOnly)
	if err != nil {
		return nil
	}
	base := innermost(f)
	if _, ok := base.(*memFile); ok {
		return &Volume{file: f, proven: true}
	}
	if syncsWhole(base) {
		return &Volume{file: f, native: true}
	}
	_ = f.Close()
	return nil
}

// Ready reports whether Sync may be called, and would have at most so many bytes to write. The kernel
// counts them only for the whole machine. The receiver may be nil.
func (v *Volume) Ready(dirtyBytesMax int64) bool {
	if v == nil || (v.native && dirtyBytes() > dirtyBytesMax) {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.proven && v.err == nil {
		// The first syncfs also reports errors from before the file was opened, such as the one that
		// caused a restart. So its failure only disables the Volume. File.Sync still gets its own errors.
		file, pending := unwatch(v.file)
		v.err = syncWhole(innermost(file))
		pending.End()
		v.proven = v.err == nil
	}
	return v.err == nil
}

// Sync is like File.Sync and FS.SyncDir for everything on the file system. Ready must have returned
// true. After an error, any file may have lost its writes, and all later calls fail too.
func (v *Volume) Sync() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.err == nil {
		v.err = syncVolume(v.file)
	}
	return v.err
}

// Holds reports whether a file is on the Volume. A mount or a symbolic link may lead to another one.
func (v *Volume) Holds(f File) bool {
	f, pending := unwatch(f)
	defer pending.End()
	own, other := innermost(v.file), innermost(f)
	if v.native {
		return sameDevice(own, other)
	}
	file, ok := other.(*memFile)
	return ok && file.node.device == own.(*memFile).node.device
}

// Close closes the Volume's file. The receiver may be nil.
func (v *Volume) Close() {
	if v != nil {
		_ = v.file.Close() // it was not written
	}
}

// innermost returns a file without this package's wrappers.
func innermost(f File) File {
	switch file := f.(type) {
	case *trackedFile:
		return innermost(file.file)
	case *trackedDescriptor:
		return innermost(file.file)
	case *faultyFile:
		return innermost(file.File)
	case *retryOSFile:
		return innermost(file.File)
	case *retryFile:
		return innermost(file.File)
	}
	return f
}

func syncVolume(f File) error {
	f, pending := unwatch(f)
	defer pending.End()
	switch file := f.(type) {
	case *faultyFile:
		return file.plan.run(OpSync, func() error { return syncVolume(file.File) }, file.name)
	case *retryOSFile:
		return syncVolume(&file.retryFile)
	case *retryFile:
		return file.synced(syncVolume(file.File))
	case *memFile:
		err := file.m.sync(file.name, func() error { file.m.root.syncTree(file.node.device); return nil })
		if err != nil {
			return &fs.PathError{Op: "syncfs", Path: file.name, Err: err}
		}
		return nil
	}
	return syncWhole(f)
}
