// Package flash writes an image to an SD card, USB stick or disk, and guards against overwriting
// the wrong disk.
//
//  1. Host.Disks lists the computer's disks and their relevant properties. Linux, Windows and macOS
//     each have one file: host_linux.go, host_windows.go, host_darwin.go.
//  2. Disk.Refusal and Disk.Doubt decide whether a disk is safe to write. They are pure, and the
//     same on all systems.
//  3. Host.Open opens the disk exclusively, and Write writes the image, reads it back and compares.
//
// The package starts no goroutine. It must not prompt the user or decide on the user's behalf; the
// command does that.
package flash

import (
	"fmt"
	"io"
	"strings"
)

// usualMax is the size in bytes of the largest SD card or USB stick that the user can confirm with
// a simple "yes". A larger disk is more likely to be a backup drive.
const usualMax = 300e9

// Disk describes a whole disk.
type Disk struct {
	Path       string // as the user types it: /dev/sdb, /dev/disk4, \\.\PhysicalDrive2
	Model      string
	Size       int64 // bytes
	SectorSize int64 // logical sector size in bytes
	Removable  bool  // an SD card, or attached by USB
	ReadOnly   bool
	System     bool     // the running operating system is on this disk
	Mounted    []string // mount points of the disk's file systems, and RAID or encrypted devices on it
	Unmount    string   // shell command that unmounts the disk's file systems; empty if there is none
}

// Host is the computer to which the disk is attached.
type Host interface {
	// Disks lists all disks that hold a medium.
	Disks() ([]Disk, error)
	// Open opens a disk for exclusive access. It fails if the disk is in use.
	Open(Disk) (Device, error)
}

// Device is an open disk. Offsets and lengths are multiples of a sector.
type Device interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Sync flushes all writes to the disk, and ensures that later reads come from the disk and not
	// from a cache.
	Sync() error
}

// String returns the description by which the user identifies the disk: its path, size and model.
func (d Disk) String() string {
	return strings.Join(strings.Fields(fmt.Sprintf("%s %s %s", d.Path, Bytes(d.Size), d.Model)), " ")
}

// Refusal returns the reason why the disk must not be written to, even with the user's
// confirmation. It returns nil if writing is allowed.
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

// Doubt returns a reason to suspect that the user chose the wrong disk. The user must then confirm
// by typing the disk's path, size and model. Doubt returns "" for a typical SD card or USB stick.
func (d Disk) Doubt() string {
	switch {
	case !d.Removable:
		return "it is an internal disk, not an SD card or a USB stick"
	case d.Size > usualMax:
		return "it is larger than a typical SD card or USB stick"
	}
	return ""
}

// Find returns the disk with the given path.
func Find(disks []Disk, path string) (Disk, error) {
	for _, d := range disks {
		if strings.EqualFold(d.Path, path) {
			return d, nil
		}
	}
	return Disk{}, fmt.Errorf("%s is not a disk, or has no medium in it; specify a whole disk, not a partition", path)
}

// Bytes formats a size in decimal units, as printed on SD cards: 31.9 GB.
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
