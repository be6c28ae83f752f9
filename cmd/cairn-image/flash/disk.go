// Package flash writes an image to a card, stick or disk, and keeps people from the wrong one.
//
//  1. Host.Disks lists the computer's disks with the facts that matter. Linux, Windows and macOS have
//     one file each: host_linux.go, host_windows.go, host_darwin.go.
//  2. Disk.Refusal and Disk.Doubt judge the facts. They are pure, and the same on all systems.
//  3. Host.Open takes the disk for this program alone, and Write writes, reads back and compares.
//
// The package starts no goroutine. It must not ask or decide on behalf of the user: the command does.
package flash

import (
	"fmt"
	"io"
	"strings"
)

// usualMax is the largest card or stick that a plain yes is enough for. Larger ones are more often
// somebody's backup.
const usualMax = 300e9

// Disk is what is known about a whole disk.
type Disk struct {
	Path       string // as the user types it: /dev/sdb, /dev/disk4, \\.\PhysicalDrive2
	Model      string
	Size       int64 // bytes
	SectorSize int64 // bytes of a logical sector
	Removable  bool  // a card, or connected by USB
	ReadOnly   bool
	System     bool     // the running system needs it
	Mounted    []string // where its file systems are mounted, or what else uses it
	Unmount    string   // the command that unmounts all of them; empty: there is none
}

// Host is the computer that the disk is plugged into.
type Host interface {
	// Disks lists all disks that hold a medium.
	Disks() ([]Disk, error)
	// Open opens a disk that nothing else uses, and keeps others from it until it is closed.
	Open(Disk) (Device, error)
}

// Device is an open disk. Offsets and lengths are multiples of a sector.
type Device interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Sync returns when all is on the disk, and makes later reads come from there.
	Sync() error
}

// String names the disk as the user has to recognize it.
func (d Disk) String() string {
	return strings.Join(strings.Fields(fmt.Sprintf("%s %s %s", d.Path, Bytes(d.Size), d.Model)), " ")
}

// Refusal says why the disk must not be written to, whatever the user says. It is nil if it may be.
func (d Disk) Refusal(imageSize int64) error {
	switch {
	case d.System:
		return fmt.Errorf("%s holds the running system", d)
	case len(d.Mounted) > 0:
		return fmt.Errorf("%s is in use (%s): unmount it first%s", d, strings.Join(d.Mounted, ", "), d.how())
	case d.ReadOnly:
		return fmt.Errorf("%s is write-protected: slide the lock switch on the card or its adapter", d)
	case d.Size < imageSize:
		return fmt.Errorf("%s is too small: the image needs %s", d, Bytes(imageSize))
	case d.SectorSize != 512:
		return fmt.Errorf("%s has sectors of %d bytes, but the image requires 512", d, d.SectorSize)
	}
	return nil
}

func (d Disk) how() string {
	if d.Unmount == "" {
		return ""
	}
	return ", with: " + d.Unmount
}

// Doubt says why the disk may be the wrong one. The user then has to name it in full. It is empty
// for a usual card or stick.
func (d Disk) Doubt() string {
	switch {
	case !d.Removable:
		return "it is an internal disk, not an SD card or a USB stick"
	case d.Size > usualMax:
		return "it is larger than a typical SD card or USB stick"
	}
	return ""
}

// Find gives the disk with this path.
func Find(disks []Disk, path string) (Disk, error) {
	for _, d := range disks {
		if strings.EqualFold(d.Path, path) {
			return d, nil
		}
	}
	return Disk{}, fmt.Errorf("%s is not a disk, or has no medium in it; specify a whole disk, not a partition", path)
}

// Bytes writes a size as it is printed on cards: 31.9 GB.
func Bytes(n int64) string {
	size, unit := float64(n), "B"
	for _, next := range []string{"kB", "MB", "GB", "TB"} {
		if size < 1000 {
			break
		}
		size, unit = size/1000, next
	}
	if size >= 100 || unit == "B" {
		return fmt.Sprintf("%.0f %s", size, unit)
	}
	return fmt.Sprintf("%.1f %s", size, unit)
}
