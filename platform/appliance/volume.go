package appliance

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Failures of the data partition that only a restart of the machine clears.
var (
	errDiskRemoved = errors.New("the disk with the data partition was disconnected")
	errDataFailed  = errors.New("the data partition cannot be written")
)

// probeName is the file that volume.check writes.
const probeName = "write-test"

// volume is a mounted file system whose health can be checked.
type volume struct {
	dir string // the mount point
	sys string // /sys
}

var dataVolume = volume{dir: dataDir, sys: "/sys"}

// device returns the number of the volume's block device, as sysfs writes it.
func (v volume) device() (string, error) {
	var s unix.Stat_t
	err := unix.Stat(v.dir, &s)
	return fmt.Sprintf("%d:%d", unix.Major(s.Dev), unix.Minor(s.Dev)), err
}

// partition returns the directory in sysfs of a block device or, for dm-crypt, of the partition below it.
// A mapping outlasts its disk, but that directory does not.
func (v volume) partition(device string) string {
	dir := filepath.Join(v.sys, "dev/block", device)
	if absent(filepath.Join(dir, "dm")) {
		return dir
	}
	below, _ := filepath.Glob(filepath.Join(dir, "slaves", "*")) // the pattern is valid
	return append(below, filepath.Join(dir, "slaves", "removed"))[0]
}

// statistics returns the I/O counters of the disk that holds the volume's partition, or "".
func (v volume) statistics() string {
	device, _ := v.device() // on error the result is ""; the attached method reports that error
	// Avoid filepath.Join, which would remove ".." lexically: it must apply to the target of the
	// symbolic link.
	text, _ := os.ReadFile(v.partition(device) + "/../stat")
	return string(text)
}

// attached returns errDiskRemoved if the kernel no longer has the volume's block device. It does no
// disk I/O. A disk that has reconnected still counts as removed: it gets a new device number,
// because the mount holds on to the old number.
func (v volume) attached() error {
	device, err := v.device()
	if err != nil {
		return writeFailure(err)
	}
	if _, err := os.Stat(v.partition(device)); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w (block device %s)", errDiskRemoved, device)
	}
	return nil
}

// check tests the volume with a write and an fsync. On failure it returns errDiskRemoved or
// errDataFailed. Checking the mount flags would not be enough, because ext4 aborts its journal
// without marking the file system read-only (ext4_handle_error in fs/ext4/super.c).
func (v volume) check() error {
	if err := v.attached(); err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(v.dir, probeName), os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err == nil {
		_, err = f.WriteString("ok\n")
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err == nil {
		return nil
	}
	if removed := v.attached(); removed != nil { // the disk was disconnected during the write
		return removed
	}
	return writeFailure(err)
}

// writeFailure wraps an error in errDataFailed. It returns nil if the error only reports a lack of
// disk space, file descriptors or memory: the node handles a full disk itself, and a reboot would
// not free any space.
func writeFailure(err error) error {
	for _, shortage := range []error{unix.ENOSPC, unix.EDQUOT, unix.EMFILE, unix.ENFILE, unix.ENOMEM} {
		if errors.Is(err, shortage) {
			return nil
		}
	}
	return fmt.Errorf("%w: %w", errDataFailed, err)
}
