package host

import (
	"os"
	"path"
	"strconv"
	"strings"
)

// Kind is the storage technology of a disk, as far as the kernel can tell.
type Kind string

const (
	SD       Kind = "SD card"
	EMMC     Kind = "eMMC"
	SSD      Kind = "SSD" // attached by SATA, SAS or USB
	NVMe     Kind = "NVMe"
	Rotating Kind = "rotating disk"
	Virtual  Kind = "virtual disk" // the physical storage is not visible
	// Unknown is usually a USB disk. The kernel does not query USB adapters for the rotation rate,
	// and reports such disks as rotating.
	Unknown Kind = "disk of unknown kind"
)

// Flash reports whether the disk is known to be flash memory, which wears out.
func (k Kind) Flash() bool { return k == SD || k == EMMC || k == SSD || k == NVMe }

// Disk is a whole disk. Partitions, loop devices, RAID and LVM volumes are excluded.
type Disk struct {
	Name   string `json:"name"` // such as sda or mmcblk0
	Kind   Kind   `json:"kind"`
	Bytes  uint64 `json:"bytes"`
	Model  string `json:"model,omitempty"`
	Serial string `json:"serial,omitempty"`
	USB    bool   `json:"usb,omitempty"`
	// Scheduler is the active I/O scheduler, and Schedulers are those currently available. More may
	// exist as kernel modules that are not loaded.
	Scheduler  string   `json:"scheduler,omitempty"`
	Schedulers []string `json:"schedulers,omitempty"`
	ReadAhead  int64    `json:"read_ahead_bytes"`
	// WriteCache tells whether the disk acknowledges writes before they are durable, so that each
	// flush must reach it.
	WriteCache bool `json:"write_cache"`
	Wear       Wear `json:"wear"`
}

// Wear is the health report of an eMMC device of version 5 or later.
type Wear struct {
	// UsedPercent is an upper bound on the percentage of the rated lifetime that is used up, in
	// steps of 10. The value 110 means that the lifetime is exceeded, and 0 means unknown.
	UsedPercent int `json:"used_percent,omitempty"`
	// Spare tells how many reserved blocks are used: normal, warning (80 %) or urgent (90 %). It is
	// empty if unknown.
	Spare string `json:"spare,omitempty"`
}

// Disks lists the whole disks.
func (r Root) Disks() []Disk {
	disks := []Disk{}
	for _, name := range r.list("sys/block", "*") {
		if d, ok := r.Disk(name); ok {
			disks = append(disks, d)
		}
	}
	return disks
}

// Disk describes the device with the given name in /sys/block. It returns false if the device is
// not a whole disk.
func (r Root) Disk(name string) (Disk, bool) {
	at := path.Join("sys/block", name)
	// Skip eMMC boot partitions, such as mmcblk0boot0.
	bootArea := strings.HasPrefix(name, "mmcblk") && strings.Contains(name[len("mmcblk"):], "b")
	if bootArea || strings.HasPrefix(name, "sr") || strings.HasPrefix(name, "fd") || !r.exists(at, "device") && !strings.HasPrefix(name, "vd") {
		return Disk{}, false
	}
	link, _ := os.Readlink(r.path(at)) // such as ../devices/pci0000:00/0000:00:14.0/usb2/2-1/…/block/sda
	d := Disk{
		Name: name, Bytes: r.DeviceBytes(name), USB: strings.Contains(link, "/usb"),
		Model: r.label(at, "device/model"), Serial: r.serial(at),
		ReadAhead: r.number(at, "queue/read_ahead_kb") << 10, WriteCache: r.text(at, "queue/write_cache") == "write back",
		Wear: r.wear(at),
	}
	if d.Bytes == 0 { // an empty SD card reader
		return Disk{}, false
	}
	if d.Model == "" {
		d.Model = r.label(at, "device/name")
	}
	d.Kind = r.kind(at, d.USB)
	d.Scheduler, d.Schedulers = r.schedulers(at)
	return d, true
}

// DeviceBytes returns the size of any device in /sys/block, or 0 if it is unknown.
func (r Root) DeviceBytes(name string) uint64 {
	return uint64(r.number("sys/block", name, "size")) * sectorBytes
}

// sectorBytes is the kernel's unit for sizes and counters, regardless of the disk's sector size.
const sectorBytes = 512

func (r Root) kind(at string, usb bool) Kind {
	name := path.Base(at)
	switch kind := r.text(at, "device/type"); {
	case strings.HasPrefix(name, "mmcblk") && kind == "SD":
		return SD
	case strings.HasPrefix(name, "mmcblk") && kind == "MMC":
		return EMMC
	case strings.HasPrefix(name, "mmcblk"):
		return Unknown
	case strings.HasPrefix(name, "vd"), strings.HasPrefix(name, "xvd"), !usb && r.hypervisor() != "":
		return Virtual
	case strings.HasPrefix(name, "nvme"):
		return NVMe
	}
	switch r.text(at, "queue/rotational") {
	case "0":
		return SSD
	case "1":
		if !usb {
			return Rotating
		}
	}
	return Unknown
}

// serial returns the disk's serial number. Its location in sysfs depends on the driver.
func (r Root) serial(at string) string {
	for _, name := range []string{"device/serial", "serial"} {
		if text := r.label(at, name); text != "" {
			return text
		}
	}
	const head = 4 // header of SCSI VPD page 80h: device type, page code, length
	if page, err := os.ReadFile(r.path(at, "device/vpd_pg80")); err == nil && len(page) > head {
		return strings.Trim(string(page[head:]), "\x00 ")
	}
	return strings.Join(strings.Fields(r.text(at, "device/wwid")), " ")
}

// schedulers reads a list such as "none [mq-deadline] kyber".
func (r Root) schedulers(at string) (current string, all []string) {
	for _, word := range strings.Fields(r.text(at, "queue/scheduler")) {
		name := strings.Trim(word, "[]")
		if name != word {
			current = name
		}
		all = append(all, name)
	}
	return current, all
}

func (r Root) wear(at string) (w Wear) {
	// in steps of 10 %: 0x02 means that 10 to 20 % of the lifetime is used
	for _, area := range strings.Fields(r.text(at, "device/life_time")) {
		if n, err := strconv.ParseUint(area, 0, 8); err == nil {
			w.UsedPercent = max(w.UsedPercent, 10*int(n))
		}
	}
	w.Spare = map[int64]string{1: "normal", 2: "warning", 3: "urgent"}[r.number(at, "device/pre_eol_info")]
	return w
}

// Counters are a disk's I/O statistics since boot.
type Counters struct {
	ReadBytes, WrittenBytes uint64
	Reads, Writes           uint64
	Flushes                 uint64 // 0 before Linux 5.5
}

// Counters reads the statistics of a disk or partition by its kernel name. It returns false if
// there are none.
func (r Root) Counters(disk string) (Counters, bool) {
	f := strings.Fields(r.text("sys/class/block", disk, "stat"))
	if len(f) == 0 {
		f = strings.Fields(r.text("sys/block", disk, "stat"))
	}
	if len(f) < 7 {
		return Counters{}, false
	}
	at := func(i int) (n uint64) {
		if i < len(f) {
			n, _ = strconv.ParseUint(f[i], 10, 64)
		}
		return n
	}
	return Counters{Reads: at(0), ReadBytes: at(2) * sectorBytes, Writes: at(4), WrittenBytes: at(6) * sectorBytes, Flushes: at(15)}, true
}
