// Package fat writes and reads whole FAT32 volumes. It is used for the boot partition, which must
// be readable by firmware, desktop computers and Linux.
//
// Write is reproducible. It creates a volume from scratch and cannot modify an existing volume. To
// add a file, read all files and write a new volume. The library go-diskfs (1.9.4) is not suitable:
// fsck.vfat finds errors in its directories, and it cannot set the serial number or timestamps.
//
//	sector 0          boot sector; its copy is in sector 6
//	sector 1          free cluster count (FSInfo); its copy is in sector 7
//	sector 32         two file allocation tables
//	…                 clusters, numbered from 2: directories and files, each contiguous
//
// The format is specified in Microsoft's "FAT: General Overview of On-Disk Format", version 1.03.
// The package starts no goroutine. It must not depend on what the files are used for.
package fat

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

const (
	sectorSize = 512
	entrySize  = 32
	reserved   = 32 // sectors before the tables, as in volumes formatted by Windows
	tables     = 2
	infoSector = 1
	backupAt   = 6
	// a volume with fewer than 65525 clusters is FAT16; add a margin for drivers that miscount
	clustersMin = 65525 + 16
	fileMax     = 1<<32 - 1 // bytes

	attrVolume    = 0x08
	attrDirectory = 0x10
	attrArchive   = 0x20
	attrLongName  = 0x0F
)

// ErrDamaged means that a volume is inconsistent.
var ErrDamaged = errors.New("damaged FAT32 volume")

// File is a file on the volume. Its name is a path such as EFI/BOOT/BOOTX64.EFI.
type File struct {
	Name string
	Data []byte
}

// Volume holds the parameters of a volume, apart from its files.
type Volume struct {
	Label  string // at most 11 upper-case characters
	Serial uint32
	Start  int64     // first sector of the volume on the disk
	Size   int64     // bytes
	Time   time.Time // timestamp of all files, in UTC, with two-second resolution; 1980 or later
}

// geometry is the layout of a volume, in sectors.
type geometry struct {
	sectors    int64
	reserved   int64
	tables     int64
	table      int64 // sectors per table
	perCluster int64 // sectors per cluster
	clusters   int64
}

func (g geometry) clusterSize() int64 { return g.perCluster * sectorSize }

// offset returns the position of a cluster's first byte.
func (g geometry) offset(cluster uint32) int64 {
	return (g.reserved + g.tables*g.table + int64(cluster-2)*g.perCluster) * sectorSize
}

// geometry chooses the largest cluster size that leaves enough clusters for FAT32.
func (v Volume) geometry() (geometry, error) {
	g := geometry{sectors: v.Size / sectorSize, reserved: reserved, tables: tables}
	for g.perCluster = 64; g.perCluster > 0; g.perCluster /= 2 {
		const perSector = sectorSize / 4
		most := (g.sectors-reserved)/g.perCluster + 2
		// Rounding the table up to a multiple of 4 KiB keeps the clusters aligned to flash pages.
		g.table = ((most+perSector-1)/perSector + 7) / 8 * 8
		g.clusters = (g.sectors - reserved - tables*g.table) / g.perCluster
		if g.clusters >= clustersMin {
			return g, nil
		}
	}
	return g, fmt.Errorf("a FAT32 volume of %d bytes is too small: it needs %d clusters", v.Size, clustersMin)
}

// checkName returns an error if name is not a valid file name. Only ASCII is allowed, because
// firmware compares other characters inconsistently.
func checkName(name string) error {
	if len(name) == 0 || len(name) > 255 {
		return fmt.Errorf("a name must have 1 to 255 characters: %q", name)
	}
	for _, c := range name {
		if c < ' ' || c > '~' || strings.ContainsRune(`"*/:<>?\|`, c) {
			return fmt.Errorf("the name %q has the character %q, which FAT does not allow", name, c)
		}
	}
	if last := name[len(name)-1]; last == '.' || last == ' ' {
		return fmt.Errorf("the name %q ends in a dot or space, which FAT does not preserve", name)
	}
	return nil
}
