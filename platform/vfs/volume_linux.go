package vfs

import (
	"fmt"
	"math"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// syncsWhole reports whether syncfs on the file's file system is as safe as fdatasync on each file.
// Linux reports writeback errors to syncfs since 5.8, and errors of the file system's own commit since
// 5.17 (fs/sync.c). Only ext4 is tested; on FUSE, for one, syncfs may not reach the device.
func syncsWhole(f File) bool {
	file, ok := f.(*osFile)
	var stat unix.Statfs_t
	var kernel unix.Utsname
	if !ok || unix.Uname(&kernel) != nil {
		return false
	}
	err := file.control("fstatfs", func(fd int) error { return unix.Fstatfs(fd, &stat) })
	return err == nil && stat.Type == unix.EXT4_SUPER_MAGIC &&
		reportsSyncErrors(unix.ByteSliceToString(kernel.Release[:]))
}

func reportsSyncErrors(release string) bool {
	var major, minor int
	_, err := fmt.Sscanf(release, "%d.%d", &major, &minor)
	return err == nil && (major > 5 || (major == 5 && minor >= 17))
}

// syncWhole syncs the file system of a file for which syncsWhole is true. It ends with an fdatasync,
// for two reasons:
//
//   - syncfs succeeds on a file system that an error has made read-only.
//   - ext4 without a journal writes its last metadata after the cache flush of syncfs.
func syncWhole(f File) error {
	if err := f.(*osFile).control("syncfs", unix.Syncfs); err != nil {
		return err
	}
	return f.Sync()
}

func sameDevice(a, b File) bool {
	var stats [2]unix.Stat_t
	for i, f := range [...]File{a, b} {
		file, ok := f.(*osFile)
		if !ok || file.control("fstat", func(fd int) error { return unix.Fstat(fd, &stats[i]) }) != nil {
			return false
		}
	}
	return stats[0].Dev == stats[1].Dev
}

// dirtyBytes returns how much the machine's page cache has yet to write, or the maximum if that is
// unknown.
func dirtyBytes() int64 {
	meminfo, _ := os.ReadFile("/proc/meminfo") // without it, the fields are missing
	var sum int64
	for _, field := range [...]string{"\nDirty:", "\nWriteback:"} {
		var kibibytes int64
		_, rest, _ := strings.Cut(string(meminfo), field)
		if _, err := fmt.Sscan(rest, &kibibytes); err != nil {
			return math.MaxInt64
		}
		sum += kibibytes << 10
	}
	return sum
}

// StartWriteBack starts to write the file's dirty pages to the device, and does not wait for them. The
// next WriteBack or Sync reports the errors.
func StartWriteBack(f File) {
	f, pending := unwatch(f)
	defer pending.End()
	if file, ok := innermost(f).(*osFile); ok {
		_ = file.control("sync_file_range", func(fd int) error {
			return unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE)
		})
	}
}
