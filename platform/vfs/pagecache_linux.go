package vfs

import "golang.org/x/sys/unix"

// DropCache asks the kernel to evict a range of the file from the page cache, so that the next read
// of it comes from the device. A length of 0 means up to the end of the file.
//
// It is advice (POSIX_FADV_DONTNEED): pages that are dirty, mapped or only partly in the range
// stay, and a file without a page cache is not affected. The windows of a Cache are unmapped first.
func DropCache(f File, position, length int64) {
	if windowed := windowedOf(f); windowed != nil {
		windowed.set.suspend(windowed)
		defer windowed.set.resume(windowed)
	}
	f, pending := unwatch(f)
	defer pending.End()
	if file, ok := withoutRetries(f).(*osFile); ok {
		_ = file.control("fadvise", func(fd int) error { return unix.Fadvise(fd, position, length, unix.FADV_DONTNEED) })
	}
}
