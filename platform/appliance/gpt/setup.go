package gpt

import (
	"encoding/binary"
	"slices"
)

// Windows, macOS and Linux desktops hide an EFI system partition, and some firmware boots from no
// other type. A disk for UEFI therefore has a second FAT partition, for the files that users write
// and read. It fills the gap before the data partition, which the disks of all releases have.
const (
	SetupName = "cairn-setup"
	SetupSize = 3 << 20 // bytes
)

// Index returns the position of the named partition in Partitions, or -1.
func (t Table) Index(name string) int {
	return slices.IndexFunc(t.Partitions, func(p Partition) bool { return p.Name == name })
}

// WithSetup returns the table with a setup partition, which takes the number of the data partition:
// every release requires the entries to be in disk order. It reports false unless the table has
// exactly the other three partitions of an image, and the gap.
func (t Table) WithSetup(id GUID) (Table, bool) {
	const meta, data = 1, 2
	if len(t.Partitions) != data+1 || t.Index(MetaName) != meta || t.Index(DataName) != data {
		return t, false
	}
	end := t.Partitions[data].First
	p := Partition{Type: TypeBasicData, ID: id, Name: SetupName, First: end - SetupSize/SectorSize, Last: end - 1}
	if p.First <= t.Partitions[meta].Last {
		return t, false
	}
	t.Partitions = slices.Insert(slices.Clone(t.Partitions), data, p)
	return t, true
}

// setupReadme must fit into one sector.
const setupReadme = "The machine reads these files from this drive when it starts:\r\n\r\n" +
	"  cairn.toml      its settings\r\n" +
	"  site.toml       topics, users and connectors for a new cluster\r\n" +
	"  factory-reset   an empty file with this name erases all data\r\n\r\n" +
	"After a failure, it writes cairn.log here.\r\n" +
	"If your computer offers to format another part of this disk, decline.\r\n"

// SetupVolume returns the first bytes of a new setup partition that begins at the given sector. It is
// a FAT16 volume with clusters of one sector, and holds README.TXT. The rest may have any content.
// The offsets are those of Microsoft's "FAT: General Overview of On-Disk Format".
func SetupVolume(first int64) []byte {
	const (
		label        = "CAIRN-SETUP"
		sectors      = SetupSize / SectorSize
		tableSectors = sectors * 2 / SectorSize
		rootEntries  = 512
		rootAt       = (1 + 2*tableSectors) * SectorSize
		clustersAt   = rootAt + rootEntries*32
		date         = 1<<5 | 1 // 1 January 1980
	)
	b, le := make([]byte, clustersAt+SectorSize), binary.LittleEndian
	copy(b, "\xEB\x3C\x90MSWIN4.1")
	le.PutUint16(b[11:], SectorSize)
	b[13], b[14], b[16] = 1, 1, 2 // sectors per cluster, reserved sectors, tables
	le.PutUint16(b[17:], rootEntries)
	le.PutUint16(b[19:], sectors)
	b[21], b[22], b[24], b[26] = 0xF8, tableSectors, 32, 64 // fixed disk; sectors per track; heads
	le.PutUint32(b[28:], uint32(first))
	b[36], b[38] = 0x80, 0x29 // drive number; the serial number and label follow
	le.PutUint32(b[39:], 0xCA125E70)
	copy(b[43:], label+"FAT16   \xCD\x18") // int 0x18: not bootable
	b[510], b[511] = 0x55, 0xAA
	for table := range 2 {
		copy(b[(1+table*tableSectors)*SectorSize:], "\xF8\xFF\xFF\xFF\xFF\xFF") // cluster 2 ends a file
	}
	copy(b[rootAt:], label+"\x08")
	file := b[rootAt+32:]
	copy(file, "README  TXT\x20")
	le.PutUint16(file[24:], date)
	le.PutUint16(file[26:], 2)
	le.PutUint32(file[28:], uint32(len(setupReadme)))
	copy(b[clustersAt:], setupReadme)
	return b
}
