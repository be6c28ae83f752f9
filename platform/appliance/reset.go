package appliance

import (
	"errors"
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/slot"
)

// eraseIfWanted performs a factory reset if an admin has requested one, or if a FAT partition
// has a factory-reset file. After a power failure the reset starts over.
func (m *machine) eraseIfWanted(number int) error {
	// An admin's request for a reset is stored in the META partition. If that partition is
	// unreadable, assume that there is no request.
	if meta, _ := m.versions.meta(); !meta.Reset && m.boot.holding(resetNames...) == nil {
		return nil
	}
	if err := m.eraseDataDisk(); err != nil {
		return fmt.Errorf("factory reset: %w", err)
	}
	m.log.Warn("factory reset: erasing the data partition")
	device := m.disk.device(number)
	m.discard(device, 0, m.disk.table.Partitions[number-1].Size())
	f, err := os.OpenFile(device, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(ext4.Write(f), f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("factory reset: %w", err)
	}
	if err := m.boot.removeAll(reportName); err != nil {
		m.log.Warn("factory reset: cannot delete "+reportName, "error", err)
	}
	return errors.Join(m.boot.removeAll(resetNames...), m.versions.note(func(meta *slot.Meta) { meta.Reset = false }))
}

// resetNames are the accepted names of the file that requests a factory reset. Editors append .txt
// to names, and some operating systems hide that extension.
var resetNames = []string{"factory-reset", "factory-reset.txt"}

// discard tells a device to drop a range, because a new file system alone leaves the old secrets and
// records readable. Many USB devices cannot, so a failure does not stop the reset.
func (m *machine) discard(device string, offset, size int64) {
	err := discardRange(device, offset, size, func() { m.expectProgress(diskTimeout + stopMax) })
	if err != nil {
		m.log.Warn("factory reset: cannot discard the old data, so another computer can still read them",
			"device", device, "error", err)
	}
}

func discardRange(device string, offset, size int64, progress func()) error {
	f, err := os.OpenFile(device, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	for end := offset + size; offset < end && err == nil; offset += trimStep {
		extent := [2]int64{offset, min(trimStep, end-offset)}
		err = ioctl(f, unix.BLKDISCARD, unsafe.Pointer(&extent))
		progress()
	}
	return errors.Join(err, f.Close())
}
