package appliance

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Flash memory wears less and writes faster if it knows which blocks are free. The data partition
// is trimmed weekly, as by util-linux's fstrim.timer. The mount option "discard" would instead slow
// down the fsync that follows each deleted segment.
const (
	trimInterval = 7 * 24 * time.Hour
	trimDelay    = time.Minute // after the start of the process
	// The partition is trimmed in steps with pauses, so that the node's writes do not queue behind
	// a long series of discards.
	trimStep  = 256 << 20
	trimPause = 100 * time.Millisecond
	// trimMin is the smallest free extent that is trimmed. Flash cannot erase smaller ones anyway.
	trimMin = 1 << 20
	// trimmedName is the file whose modification time is that of the last trim.
	trimmedName = "trimmed"
)

// trimPeriodically trims the data partition until the node stops.
func (m *machine) trimPeriodically() {
	stamp := filepath.Join(m.data.dir, trimmedName)
	for m.ending.wait(trimDelay); m.ending.ctx.Err() == nil; m.ending.wait(trimInterval / 7) {
		if !trimDue(stamp, time.Now()) {
			continue
		}
		trimmed, err := trimAll(m.data.trim, func() bool {
			m.ending.wait(trimPause)
			return m.ending.ctx.Err() == nil
		})
		switch {
		case m.ending.ctx.Err() != nil:
			return
		case errors.Is(err, unix.EOPNOTSUPP):
			m.log.Info("the data disk does not support TRIM")
			return
		case err == nil:
			m.log.Info("trimmed the data partition", "bytes", trimmed)
		}
		// A disk that fails to trim is not asked again before the next interval either.
		if err = errors.Join(err, os.WriteFile(stamp, []byte("\n"), 0o600)); err != nil {
			m.log.Warn("cannot trim the data partition", "error", err)
		}
	}
}

// trimDue reports whether the last trim is unknown or too long ago. A time far in the future means
// that the clock was wrong.
func trimDue(stamp string, now time.Time) bool {
	info, err := os.Stat(stamp)
	return err != nil || now.Sub(info.ModTime()).Abs() >= trimInterval
}

// trimAll calls trim for each step of a file system, for as long as proceed returns true. It
// returns the number of bytes trimmed.
func trimAll(trim func(start uint64) (uint64, error), proceed func() bool) (total uint64, _ error) {
	for start := uint64(0); proceed(); start += trimStep {
		n, err := trim(start)
		if errors.Is(err, unix.EINVAL) && start > 0 { // past the end (fs/ext4/mballoc.c, ext4_trim_fs)
			break
		}
		if total += n; err != nil {
			return total, err
		}
	}
	return total, nil
}

// trim discards the free blocks in trimStep bytes of the volume, and returns their size.
func (v volume) trim(start uint64) (uint64, error) {
	const fitrim = 0xC0185879 // FITRIM (include/uapi/linux/fs.h)
	f, err := os.Open(v.dir)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // opened read-only
	extent := struct{ start, length, least uint64 }{start, trimStep, trimMin}
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), fitrim, uintptr(unsafe.Pointer(&extent))); errno != 0 {
		return 0, errno
	}
	return extent.length, nil
}

// warnOfErrors logs a warning if the kernel has found errors in the file system since it was last
// checked. The image has no e2fsck, so the errors stay until the disk is checked elsewhere.
func (v volume) warnOfErrors(log *slog.Logger) {
	device, _ := v.device() // after an error, nothing is found below
	target, _ := os.Readlink(filepath.Join(v.sys, "dev/block", device))
	text, _ := os.ReadFile(filepath.Join(v.sys, "fs/ext4", filepath.Base(target), "errors_count"))
	if count := strings.TrimSpace(string(text)); count != "" && count != "0" {
		log.Warn("the data file system has had errors: run e2fsck on it in another computer, or replace the disk", "errors", count)
	}
}
