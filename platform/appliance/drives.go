package appliance

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/move"
)

// drives is the machine's disks, as sysfs and the device files show them.
type drives struct{ sys, dev string }

var ownDrives = drives{"/sys", "/dev"}

// Disks returns all disks, inspected.
func (d drives) Disks() []move.Disk { return d.list(false) }

// list returns all disks, inspected and optionally surveyed.
func (d drives) list(survey bool) (all []move.Disk) {
	dirs, _ := filepath.Glob(filepath.Join(d.sys, "block", "*")) // the pattern is valid
	for _, dir := range dirs {
		disk, ok := describeDrive(dir)
		if !ok {
			continue
		}
		f, err := d.open(disk.Name, os.O_RDONLY)
		if err != nil {
			continue // an empty card reader, or one path of an NVMe drive
		}
		disk.Holds = "unreadable"
		if disk.Inspect(f) == nil && survey {
			_ = disk.Survey(f) // on error the disk says that it is unreadable
		}
		_ = f.Close()
		all = append(all, disk)
	}
	return all
}

// Open opens a disk for writing.
func (d drives) Open(name string) (move.Device, error) { return d.open(name, os.O_RDWR) }

// open drops the kernel's cache of the whole disk, which does not see writes to its partitions.
func (d drives) open(name string, flag int) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(d.dev, name), flag, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlSetInt(int(f.Fd()), unix.BLKFLSBUF, 0); err != nil && !errors.Is(err, unix.ENOTTY) { // ENOTTY: a file in a test
		return nil, errors.Join(fmt.Errorf("drop the cache of %s: %w", name, err), f.Close())
	}
	return f, nil
}

// reread makes the kernel read a disk's partition table again. No partition may be open.
func (d drives) reread(name string) error {
	f, err := d.open(name, os.O_RDONLY)
	if err == nil {
		err = errors.Join(unix.IoctlSetInt(int(f.Fd()), unix.BLKRRPART, 0), f.Close())
	}
	if err != nil {
		return fmt.Errorf("reread the partitions of %s: %w", name, err)
	}
	return nil
}

// describeDrive reads a directory of /sys/block. It returns false for what is not a disk: memory,
// an optical drive, or the boot area of an eMMC.
func describeDrive(dir string) (move.Disk, bool) {
	text := func(path ...string) string {
		b, _ := os.ReadFile(filepath.Join(path...)) // each driver has other files
		return move.Printable(string(b))
	}
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(text(dir, name), 10, 64)
		return n
	}
	d := move.Disk{
		Name: filepath.Base(dir), Size: number("size") * gpt.SectorSize, BlockSize: number("queue/logical_block_size"),
		Removable: number("removable") == 1, ReadOnly: number("ro") == 1,
	}
	device, err := filepath.EvalSymlinks(filepath.Join(dir, "device"))
	if err != nil || d.Size == 0 || strings.HasPrefix(d.Name, "sr") || strings.HasPrefix(d.Name, "mmcblk") && strings.Trim(d.Name[6:], "0123456789") != "" {
		return d, false
	}
	d.Model, d.Serial = cmp.Or(text(device, "model"), text(device, "name")), cmp.Or(text(dir, "serial"), text(device, "serial"))
	if page, _ := os.ReadFile(filepath.Join(device, "vpd_pg80")); d.Serial == "" && len(page) > 4 { // SCSI's unit serial number
		d.Serial = move.Printable(string(page[4:]))
	}
	switch {
	case strings.Contains(device, "/usb"):
		d.Bus = "usb"
		for at := device; d.Serial == "" && at != filepath.Dir(at); at = filepath.Dir(at) {
			if text(at, "idVendor") != "" { // the nearest USB device; those above are hubs
				d.Serial = text(at, "serial")
				break
			}
		}
	case strings.HasPrefix(d.Name, "nvme"):
		d.Bus = "nvme"
		if id := number("nsid"); id > 1 && d.Serial != "" { // namespaces share the drive's serial number
			d.Serial += "_" + strconv.FormatInt(id, 10)
		}
	case strings.HasPrefix(d.Name, "mmcblk"):
		d.Bus, d.Removable = "mmc", text(device, "type") == "SD"
	case strings.Contains(device, "/ata"):
		d.Bus = "sata"
	case strings.HasPrefix(d.Name, "sd"):
		d.Bus = "scsi"
	default:
		d.Bus = "virtual"
	}
	if vendor := text(device, "vendor"); d.Bus == "usb" || d.Bus == "scsi" {
		d.Model = strings.TrimSpace(vendor + " " + d.Model)
	}
	d.Serial = cmp.Or(d.Serial, text(device, "wwid"))
	return d, true
}

// diskOf converts a disk that is not foreign.
func diskOf(d move.Disk) disk { return disk{d.Name, d.Size / gpt.SectorSize, d.Table} }

// narrowBootDisks picks among cairn disks on a machine whose boot loader does not name its
// partition. A Raspberry Pi 4 or 5 reports the bus, as a digit of BOOT_ORDER. A Pi 3 reports
// nothing, but tries its SD card first. If a disk from which cairn was installed remains, that disk
// is chosen: running the other disk's node with this disk's kernel would bypass updates.
func narrowBootDisks(found []disk, all []move.Disk, proc string) (left []disk) {
	bus := ""
	_, notPi := os.Stat(filepath.Join(proc, "device-tree/chosen/os_prefix"))
	if mode, err := os.ReadFile(filepath.Join(proc, "device-tree/chosen/bootloader/boot-mode")); err == nil && len(mode) == 4 {
		bus = map[uint32]string{1: "mmc", 4: "usb", 5: "usb", 6: "nvme"}[binary.BigEndian.Uint32(mode)]
	} else if notPi == nil && slices.ContainsFunc(found, func(d disk) bool { return strings.HasPrefix(d.name, "mmcblk") }) {
		bus = "mmc"
	}
	for _, candidate := range found {
		d, err := move.Named(all, candidate.name)
		if err == nil && bus != "" && d.Bus != bus {
			continue
		}
		if d.Forward != nil && d.Forward.Installed {
			return []disk{candidate}
		}
		left = append(left, candidate)
	}
	return left
}
