package vfs

import (
	"bytes"
	"os"
	"slices"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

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

// isCached reports whether all pages of a range of the file are in the page cache (mincore). The
// process must own the file or be allowed to write it, or else the kernel reports every page as cached.
func isCached(f File, from, to int64) bool {
	const stepBytes = 16 << 20
	f, pending := unwatch(f)
	defer pending.End()
	file, ok := withoutRetries(f).(*osFile)
	if !ok {
		return false
	}
	page := int64(os.Getpagesize())
	states := make([]byte, stepBytes/page)
	for at := from / page * page; at < to; at += stepBytes {
		length := min(to-at, stepBytes)
		m, err := file.mapAt(at, length)
		if err != nil {
			return false
		}
		_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&m.b[0])), uintptr(length), uintptr(unsafe.Pointer(&states[0])))
		_ = m.Close()
		if errno != 0 || slices.ContainsFunc(states[:(length+page-1)/page], func(state byte) bool { return state&1 == 0 }) {
			return false
		}
	}
	return true
}

// deviceReads returns a number that grows with each read from any of the machine's block devices. It
// returns 0 if that is unknown, or if the file is not directly on a block device, as with NFS.
func deviceReads(f File) uint64 {
	var stat unix.Stat_t
	if d, ok := f.(Descriptor); !ok || unix.Fstat(int(d.Fd()), &stat) != nil || unix.Major(stat.Dev) == 0 {
		return 0
	}
	counters, _ := os.ReadFile("/proc/vmstat")
	_, line, _ := bytes.Cut(counters, []byte("\npgpgin "))
	line, _, _ = bytes.Cut(line, []byte("\n"))
	kibibytes, _ := strconv.ParseUint(string(line), 10, 64)
	return kibibytes
}
