// Package fat writes and reads whole FAT32 volumes: the boot partition, which firmware, people's
// computers and Linux all read.
//
// Write gives the same bytes for the same files. It lays out a volume from nothing and cannot change
// one. To add a file, read all of them and write the volume anew. The library go-diskfs (1.9.4) would
// not do: fsck.vfat finds faults in its directories, and it takes no serial number and no times.
//
//	sector 0          boot sector; its copy is in sector 6
//	sector 1          free clusters; its copy is in sector 7
//	sector 32         two file allocation tables
//	…                 clusters, from number 2 on: directories and files, each in one piece
//
// The format is Microsoft's "FAT: General Overview of On-Disk Format", version 1.03. The package
// starts no goroutine. It must not know what the files are for.
package fat

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

const (
	sectorSize  = 512
	entrySize   = 32
	reserved    = 32 // sectors before the tables, as Microsoft's own format has them
	tables      = 2
	infoSector  = 1
	backupAt    = 6
	clustersMin = 65525 + 16 // with fewer, it would be FAT16; 16 more than that, since some count wrongly
	fileMax     = 1<<32 - 1  // bytes

	attrVolume    = 0x08
	attrDirectory = 0x10
	attrArchive   = 0x20
	attrLongName  = 0x0F
)

// ErrDamaged says that a volume does not hold together.
var ErrDamaged = errors.New("damaged FAT32 volume")

// File is a file with its directories, such as EFI/BOOT/BOOTX64.EFI.
type File struct {
	Name string
	Data []byte
}

// Volume says what a volume is, apart from its files.
type Volume struct {
	Label  string // at most 11 upper-case characters
	Serial uint32
	Start  int64     // sectors before it on the disk
	Size   int64     // bytes
	Time   time.Time // of all files, in UTC, in steps of two seconds; from 1980 on
}

// geometry is where the parts of a volume lie, in sectors.
type geometry struct {
	sectors    int64
	reserved   int64
	tables     int64
	table      int64 // sectors of one table
	perCluster int64 // sectors
	clusters   int64
}

func (g geometry) clusterSize() int64 { return g.perCluster * sectorSize }

// offset is a cluster's first byte.
func (g geometry) offset(cluster uint32) int64 {
	return (g.reserved + g.tables*g.table + int64(cluster-2)*g.perCluster) * sectorSize
}

// geometry takes the largest clusters that leave enough of them for FAT32.
func (v Volume) geometry() (geometry, error) {
	g := geometry{sectors: v.Size / sectorSize, reserved: reserved, tables: tables}
	for g.perCluster = 64; g.perCluster > 0; g.perCluster /= 2 {
		const perSector = sectorSize / 4
		most := (g.sectors-reserved)/g.perCluster + 2
		// A table of whole 4 KiB keeps the clusters aligned to pages of flash.
		g.table = ((most+perSector-1)/perSector + 7) / 8 * 8
		g.clusters = (g.sectors - reserved - tables*g.table) / g.perCluster
		if g.clusters >= clustersMin {
			return g, nil
		}
	}
	return g, fmt.Errorf("a FAT32 volume of %d bytes is too small: it needs %d clusters", v.Size, clustersMin)
}

// checkName reports why a name cannot stand on the volume. Names are plain ASCII, since firmware
// compares others in ways of its own.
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
