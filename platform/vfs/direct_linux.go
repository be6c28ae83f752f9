package vfs

import (
	"errors"

	"golang.org/x/sys/unix"
)

// BypassCache makes later reads and writes of the file go directly to the device (O_DIRECT), where
// that works. Their buffers must come from Aligned, and their positions and lengths must be
// multiples of 4 KiB. Writes still need a Sync. The file must not be empty.
func BypassCache(f File) {
	f, pending := unwatch(f)
	defer pending.End()
	file, ok := withoutRetries(f).(*osFile)
	if !ok {
		return
	}
	_ = file.control("fcntl", func(fd int) error {
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
		if err == nil {
			_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, flags|unix.O_DIRECT)
		}
		if err != nil {
			return err
		}
		// Some file systems accept the flag and reject the I/O, or need a larger alignment.
		if _, err = unix.Pread(fd, Aligned(directAlignment), directAlignment); err != nil {
			_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, flags)
		}
		return err
	})
}

// WriteBack writes the dirty pages in a range of the file to the device, and waits for that
// (sync_file_range). A length of 0 means up to the end of the file. It makes nothing durable, but
// leaves less work for a later Sync. A file without a page cache is not affected.
//
// The kernel reports a writeback error only once. So the caller must treat an error like a failed
// Sync, and must not run Sync on the file concurrently.
func WriteBack(f File, position, length int64) error {
	f, pending := unwatch(f)
	defer pending.End()
	switch file := f.(type) {
	case *faultyFile:
		return file.plan.run(OpWrite, func() error { return WriteBack(file.File, position, length) }, file.name)
	case *retryOSFile:
		return WriteBack(&file.retryFile, position, length)
	case *retryFile:
		return file.synced(WriteBack(file.File, position, length))
	case *osFile:
		err := file.control("sync_file_range", func(fd int) error {
			return unix.SyncFileRange(fd, position, length, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
		})
		if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EPERM) {
			return nil // not available, or blocked by a system call filter
		}
		return err
	}
	return nil
}
