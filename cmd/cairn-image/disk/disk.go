// Package disk writes and parses the disk layout of the cairn image.
//
//	first byte  size     partition
//	0           4 MiB    (partition table)
//	4 MiB       256 MiB  1 cairn-boot  FAT32   firmware, systemd-boot, kernels with cairn, cairn.toml
//	260 MiB     1 MiB    2 cairn-meta          which slot is good: package platform/appliance/slot
//	261 MiB     3 MiB    3 cairn-setup FAT16   the files of users; a Raspberry Pi has no such partition
//	264 MiB     64 MiB   4 cairn-data  ext4    grows on first boot to the end of the disk
//	328 MiB     1 MiB    (backup of the partition table)
//
// Large partitions begin at multiples of 4 MiB, the erase block size of SD cards. The same Layout
// always produces the same bytes, and writing the result of Read reproduces the image. That is how
// a file is added to an existing image. The package starts no goroutine. It must not write to real
// disks, which is the job of package flash.
package disk

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"cairn/cmd/cairn-image/fat"
	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/gpt"
	"cairn/platform/appliance/slot"
)

const (
	mib       = 1 << 20
	alignment = 4 * mib

	bootAt   = alignment
	bootSize = 256 * mib
	metaAt   = bootAt + bootSize
	dataAt   = metaAt + alignment
	setupAt  = dataAt - gpt.SetupSize

	SystemAt  = bootAt            // the first byte after the partition table
	SystemEnd = metaAt + MetaSize // the end of the system partitions; only users' files follow
	SetupEnd  = dataAt            // the end of the cairn-setup partition

	MetaSize = slot.MetaSize              // size of the cairn-meta partition in bytes
	Size     = dataAt + ext4.Size + 1*mib // size of an image in bytes

	// about is the name of the text file that gives an image's version and board. The file is on
	// the boot partition, where users can read it too.
	about       = "cairn-image.txt"
	aboutFormat = "cairn %s for %s\nrollback index %d\n"
)

var typeMeta = gpt.MustGUID("6361726E-6D65-4174-8101-C0FFEE00CA12") // cairn's own partition type

// ErrNotCairn means that a disk or file does not contain a cairn image.
var ErrNotCairn = errors.New("not a cairn image")

// ErrIncomplete means that an image is truncated.
var ErrIncomplete = errors.New("incomplete image")

// Layout describes the contents of an image.
type Layout struct {
	Version string // cairn's version, such as v0.9.0
	Board   string // amd64, arm64 or pi
	Index   uint64 // rollback index, which prevents downgrades; see platform/appliance/slot
	Time    time.Time
	Boot    []fat.File
	Meta    []byte // contents of the cairn-meta partition; at most MetaSize bytes
	Setup   []byte // contents of the cairn-setup partition; nil if the image has none

	// Hybrid also lists the boot partition in the MBR, as the Raspberry Pi firmware requires.
	Hybrid bool
}

// NewSetup returns the contents of a new cairn-setup partition.
func NewSetup() []byte { return gpt.SetupVolume(setupAt / gpt.SectorSize) }

// Write writes an image of Size bytes. w must initially contain only zeros, like a new file.
func Write(w io.WriterAt, l Layout) error {
	if len(l.Meta) > MetaSize {
		return fmt.Errorf("%d bytes do not fit into the partition %s of %d bytes", len(l.Meta), gpt.MetaName, MetaSize)
	}
	for _, word := range []string{l.Version, l.Board} {
		if word == "" || strings.ContainsAny(word, " \r\n\t") {
			return fmt.Errorf("the image's version and board must be one word each, got %q and %q", l.Version, l.Board)
		}
	}
	volume := fat.Volume{Label: "CAIRN-BOOT", Serial: 0xCA12B007, Start: bootAt / gpt.SectorSize, Size: bootSize, Time: l.Time}
	files := append([]fat.File{{Name: about, Data: fmt.Appendf(nil, aboutFormat, l.Version, l.Board, l.Index)}}, l.Boot...)
	if err := volume.Write(io.NewOffsetWriter(w, bootAt), files); err != nil {
		return fmt.Errorf("partition %s: %w", gpt.BootName, err)
	}
	if _, err := w.WriteAt(l.Meta, metaAt); err != nil {
		return fmt.Errorf("partition %s: %w", gpt.MetaName, err)
	}
	if err := ext4.Write(io.NewOffsetWriter(w, dataAt)); err != nil {
		return fmt.Errorf("partition %s: %w", gpt.DataName, err)
	}
	t := table(l.Hybrid)
	if l.Setup != nil {
		if len(l.Setup) > gpt.SetupSize {
			return fmt.Errorf("%d bytes do not fit into the partition %s", len(l.Setup), gpt.SetupName)
		}
		if _, err := w.WriteAt(l.Setup, setupAt); err != nil {
			return fmt.Errorf("partition %s: %w", gpt.SetupName, err)
		}
		t, _ = t.WithSetup(gpt.ImageID(4)) // the table has the gap
	}
	return t.Write(w)
}

// table returns the partitions that every image has. PID 1 may later assign new IDs to the
// disk and its partitions.
func table(hybrid bool) gpt.Table {
	part := func(kind gpt.GUID, id byte, name string, at, size int64) gpt.Partition {
		return gpt.Partition{
			Type: kind, ID: gpt.ImageID(id), Name: name,
			First: at / gpt.SectorSize, Last: (at+size)/gpt.SectorSize - 1,
		}
	}
	bootType := gpt.TypeEFI
	if hybrid { // a Raspberry Pi also boots from the type that desktops show
		bootType = gpt.TypeBasicData
	}
	return gpt.Table{
		ID: gpt.ImageID(0), Sectors: Size / gpt.SectorSize, Hybrid: hybrid,
		Partitions: []gpt.Partition{
			part(bootType, 1, gpt.BootName, bootAt, bootSize),
			part(typeMeta, 2, gpt.MetaName, metaAt, MetaSize),
			part(gpt.TypeLinux, 3, gpt.DataName, dataAt, ext4.Size),
		},
	}
}

// Renewed returns the partition table to use when the system on a disk is replaced and its data is
// kept. This is the disk's existing table. It is an error if the disk has no table, or if its
// partitions are not where the image has them.
func Renewed(d io.ReaderAt, size int64, image Layout) (gpt.Table, error) {
	t, err := gpt.Read(d, size/gpt.SectorSize)
	if err != nil {
		return t, fmt.Errorf("%w: %w", ErrNotCairn, err)
	}
	for _, p := range table(false).Partitions {
		if i := t.Index(p.Name); i < 0 || t.Partitions[i].First != p.First {
			return t, fmt.Errorf("%w: unexpected partition layout", ErrNotCairn)
		}
	}
	t.Hybrid = image.Hybrid
	t.Partitions[t.Index(gpt.BootName)].Type = table(image.Hybrid).Partitions[0].Type
	return t, nil
}

// Read parses an image, or a disk that was flashed with an image, whose length is size bytes.
func Read(r io.ReaderAt, size int64) (Layout, gpt.Table, error) {
	t, err := gpt.Read(r, size/gpt.SectorSize)
	if err != nil {
		return Layout{}, t, fmt.Errorf("%w: %w", ErrNotCairn, err)
	}
	data, hasSetup := 2, t.Index(gpt.SetupName) == 2
	if hasSetup {
		data++
	}
	if len(t.Partitions) != data+1 || t.Index(gpt.BootName) != 0 || t.Index(gpt.MetaName) != 1 || t.Index(gpt.DataName) != data {
		return Layout{}, t, fmt.Errorf("%w: unexpected partition layout", ErrNotCairn)
	}
	if t.Sectors*gpt.SectorSize > size {
		return Layout{}, t, fmt.Errorf("%w: got %d of %d bytes", ErrIncomplete, size, t.Sectors*gpt.SectorSize)
	}
	boot, meta := t.Partitions[0], t.Partitions[1]
	volume, files, err := fat.Read(io.NewSectionReader(r, boot.Offset(), boot.Size()))
	if err != nil {
		return Layout{}, t, fmt.Errorf("partition %s: %w", gpt.BootName, err)
	}
	l := Layout{Time: volume.Time, Hybrid: t.Hybrid, Meta: make([]byte, MetaSize)}
	if _, err := r.ReadAt(l.Meta, meta.Offset()); err != nil {
		return l, t, fmt.Errorf("partition %s: %w", gpt.MetaName, err)
	}
	if hasSetup {
		l.Setup = make([]byte, gpt.SetupSize)
		if _, err := r.ReadAt(l.Setup, t.Partitions[2].Offset()); err != nil {
			return l, t, fmt.Errorf("partition %s: %w", gpt.SetupName, err)
		}
	}
	for _, f := range files {
		if f.Name != about {
			l.Boot = append(l.Boot, f)
		} else if _, err := fmt.Sscanf(string(f.Data), aboutFormat, &l.Version, &l.Board, &l.Index); err != nil {
			return l, t, fmt.Errorf("%s has invalid contents %q: %w", about, f.Data, err)
		}
	}
	if l.Version == "" {
		return l, t, fmt.Errorf("%w: the file %s is missing", ErrNotCairn, about)
	}
	return l, t, nil
}
