package appliance

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unsafe"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/gpt"
)

// disk is a disk that holds a cairn image.
type disk struct {
	name    string // device name under /dev
	sectors int64
	table   gpt.Table
}

// disks returns the disks that have a partition for cairn's data. The arguments are the paths of
// /sys and /dev.
func disks(sys, dev string) (found []disk) {
	names, _ := filepath.Glob(filepath.Join(sys, "block", "*")) // the pattern is valid
	for _, dir := range names {
		// if the read fails, the disk counts as having 0 sectors
		text, _ := os.ReadFile(filepath.Join(dir, "size"))
		d := disk{name: filepath.Base(dir)}
		d.sectors, _ = strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		f, err := os.Open(filepath.Join(dev, d.name))
		if err != nil {
			continue // an empty drive, such as an SD card reader
		}
		d.table, err = gpt.Read(f, d.sectors)
		_ = f.Close()
		if err == nil && d.number(gpt.DataName) > 0 {
			found = append(found, d)
		}
	}
	return found
}

// number returns the 1-based number of the named partition, or 0 if there is none.
func (d disk) number(name string) int {
	return 1 + d.table.Index(name)
}

// device returns the device file of a partition. The kernel inserts a p if the disk's name ends in
// a digit.
func (d disk) device(partition int) string {
	if last := d.name[len(d.name)-1]; '0' <= last && last <= '9' {
		return fmt.Sprintf("/dev/%sp%d", d.name, partition)
	}
	return fmt.Sprintf("/dev/%s%d", d.name, partition)
}

// selectBootDisk picks the disk that the machine booted from. There may be several candidates,
// because a USB stick with another cairn image may be plugged in too. The second argument is the
// GUID of the boot loader's partition, or "" if it is unknown.
func selectBootDisk(found []disk, booted string) (disk, error) {
	if booted != "" {
		found = slices.DeleteFunc(slices.Clone(found), func(d disk) bool {
			return !slices.ContainsFunc(d.table.Partitions, func(p gpt.Partition) bool { return strings.EqualFold(p.ID.String(), booted) })
		})
	}
	switch len(found) {
	case 0:
		return disk{}, errors.New("the disk that this machine booted from was not found")
	case 1:
		return found[0], nil
	}
	names := make([]string, len(found))
	for i, d := range found {
		names[i] = d.name
	}
	return disk{}, fmt.Errorf("the disks %s hold the same image: unplug all but one", strings.Join(names, " and "))
}

// loaderVendor is the vendor GUID of the EFI variables that systemd-boot sets
// (systemd.io/BOOT_LOADER_INTERFACE).
const loaderVendor = "4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"

// efiText reads one of systemd-boot's EFI variables, or returns "" if it is not set. The file holds
// four bytes of attributes and a zero-terminated UTF-16 string.
func efiText(sys, name string) string {
	b, err := os.ReadFile(filepath.Join(sys, "firmware/efi/efivars", name+"-"+loaderVendor))
	if err != nil || len(b) < 4 {
		return ""
	}
	var text []uint16
	for b = b[4:]; len(b) >= 2 && (b[0] != 0 || b[1] != 0); b = b[2:] {
		text = append(text, uint16(b[0])|uint16(b[1])<<8)
	}
	return string(utf16.Decode(text))
}

// bootedFrom returns the GUID of the boot loader's partition, or "".
func bootedFrom(sys string) string { return efiText(sys, "LoaderDevicePartUUID") }

// randomGUID generates a random (version 4) UUID as defined in RFC 9562. In GPT byte order the
// third field, which holds the version, is little-endian.
func randomGUID() (id gpt.GUID) {
	_, _ = rand.Read(id[:]) // never fails
	id[7] = id[7]&0x0f | 0x40
	id[8] = id[8]&0x3f | 0x80
	return id
}

// repairSuperblock applies ext4.RepairSuperblock to a partition, unless that is already mounted.
func repairSuperblock(device string) (repaired bool, err error) {
	if mounted(dataDir) {
		return false, nil
	}
	f, err := os.OpenFile(device, os.O_RDWR|unix.O_SYNC, 0)
	if err != nil {
		return false, err
	}
	repaired, err = ext4.RepairSuperblock(f)
	return repaired, errors.Join(err, f.Close())
}

// identify gives the data partition's file system a unique UUID and directory hash seed, because
// all images start with the same values. It does nothing if the file system has been mounted
// before.
func identify(device string) error {
	f, err := os.OpenFile(device, os.O_RDWR|unix.O_SYNC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if fresh, err := ext4.Fresh(f); err != nil || !fresh {
		return err
	}
	return ext4.SetIdentity(f, ext4.Identity{UUID: randomGUID(), HashSeed: randomGUID()})
}

// growFileSystem resizes the ext4 file system mounted at dir to fill its partition. The resize is
// online, and a power failure leaves either the old or the new size.
func growFileSystem(dir string, bytes int64) error {
	const resizeFS = 0x40086610 // EXT4_IOC_RESIZE_FS (fs/ext4/ext4.h)
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	var now unix.Statfs_t
	if err := unix.Fstatfs(int(f.Fd()), &now); err != nil {
		return err
	}
	blocks := uint64(bytes / int64(now.Bsize))
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), resizeFS, uintptr(unsafe.Pointer(&blocks))); errno != 0 {
		return fmt.Errorf("grow the data file system: %w", errno)
	}
	return nil
}
