// Package gpt reads, writes and grows the partition table of a disk that holds a cairn image.
//
// The image builder writes the table, and PID 1 grows the last partition when the image first boots
// on a larger disk. The format is defined in chapter 5 of the UEFI specification:
//
//	sector 0            protective MBR, or a hybrid MBR for firmware without GPT support
//	sector 1            primary header
//	sectors 2-33        128 entries of 128 bytes
//	…                   partitions
//	the last 33 sectors the same entries, then the backup header
//
// On a disk with logical blocks of 4096 bytes, the MBR and each header take a whole block. This
// package counts sectors of 512 bytes there too, as Linux does.
//
// A power failure during a write leaves at least one intact copy (see Table.Write). Linux uses the
// backup only if "gpt" is on its command line. The package starts no goroutine. It must not search
// for disks: the caller provides the disk.
package gpt

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"unicode/utf16"
)

const (
	SectorSize = 512 // bytes

	entriesMax     = 128
	entrySize      = 128
	headerSize     = 92
	entriesSectors = entriesMax * entrySize / SectorSize
	largeBlock     = 4096 / SectorSize // sectors
	nameUnitsMax   = 36
)

// Names of the partitions in an image. Linux shows them as PARTNAME in /sys/class/block/*/uevent.
const (
	BootName = "cairn-boot"
	MetaName = "cairn-meta"
	DataName = "cairn-data"
)

// ErrNoTable means that neither copy of the table is intact.
var ErrNoTable = errors.New("no valid partition table (GPT)")

// Partition is one table entry. An entry with a zero Type is unused, and is kept so that later
// entries keep their numbers.
type Partition struct {
	Type, ID    GUID
	Name        string
	First, Last int64 // sector numbers, inclusive
	Attributes  uint64
}

// Offset is the partition's first byte on the disk.
func (p Partition) Offset() int64 { return p.First * SectorSize }

// Size is the partition's length in bytes.
func (p Partition) Size() int64 { return (p.Last - p.First + 1) * SectorSize }

// Table is the partition table of one disk.
type Table struct {
	ID         GUID
	Sectors    int64 // size of the whole disk
	Partitions []Partition

	// LargeBlocks is set for a disk whose logical blocks have 4096 bytes instead of 512.
	LargeBlocks bool

	// Hybrid also lists the first partition in the MBR, as FAT32. Older Raspberry Pi firmware reads
	// only the MBR.
	Hybrid bool

	// Damaged is set if Read found only one of the table's two copies intact. Write restores both
	// copies.
	Damaged bool
}

// Grow returns the table adjusted for a disk with the given number of sectors. The last partition
// is extended to the end of the disk, and its end is rounded down to a multiple of the align
// parameter. Grow also reports whether the table must be written, because it has changed or a
// copy of the table is damaged.
func (t Table) Grow(sectors, align int64) (Table, bool) {
	damaged := t.Damaged
	t.Damaged = false
	if sectors < t.Sectors || len(t.Partitions) == 0 {
		return t, damaged
	}
	moved := sectors > t.Sectors
	t.Sectors = sectors
	t.Partitions = slices.Clone(t.Partitions)
	last := &t.Partitions[len(t.Partitions)-1]
	before := last.Last
	last.Last = max(last.Last, (t.lastUsable()+1)/align*align-1)
	return t, damaged || moved || last.Last > before
}

// Check validates the table.
func (t Table) Check() error {
	if len(t.Partitions) > entriesMax {
		return fmt.Errorf("the table has %d partitions, but at most %d are allowed", len(t.Partitions), entriesMax)
	}
	next := t.firstUsable()
	for i, p := range t.Partitions {
		switch {
		case p.Type == GUID{}:
			continue
		case p.First < next || p.Last < p.First || p.Last > t.lastUsable():
			return fmt.Errorf("partition %d spans sectors %d to %d, but only %d to %d are available", i+1, p.First, p.Last, next, t.lastUsable())
		case len(utf16.Encode([]rune(p.Name))) > nameUnitsMax:
			return fmt.Errorf("the name of partition %d, %q, is longer than %d characters", i+1, p.Name, nameUnitsMax)
		}
		next = p.Last + 1
	}
	return nil
}

// block returns the number of sectors in a logical block.
func (t Table) block() int64 {
	if t.LargeBlocks {
		return largeBlock
	}
	return 1
}

func (t Table) firstUsable() int64 { return 2*t.block() + entriesSectors }

func (t Table) lastUsable() int64 { return t.Sectors - t.block() - entriesSectors - 1 }

// Write writes the whole table, in an order that leaves a readable copy after a power failure:
//
//  1. the backup entries and header at the end of the disk, while the old primary copy is intact
//  2. the primary header and entries, in one write
//  3. the MBR, which is one sector
//
// Each step must reach the disk before the next, so use a file opened with O_SYNC.
func (t Table) Write(w io.WriterAt) error {
	if err := t.Check(); err != nil {
		return err
	}
	entries, block := t.entries(), t.block()
	backup := append(bytes.Clone(entries), t.header(entries, t.Sectors-block, block, t.lastUsable()+1)...)
	primary := append(t.header(entries, block, t.Sectors-block, 2*block), entries...)
	inBlocks := t
	inBlocks.Sectors /= block
	for _, part := range []struct {
		sector int64
		data   []byte
	}{{t.lastUsable() + 1, backup}, {block, primary}, {0, inBlocks.mbr()}} {
		if _, err := w.WriteAt(part.data, part.sector*SectorSize); err != nil {
			return fmt.Errorf("write partition table at sector %d: %w", part.sector, err)
		}
	}
	return nil
}

// Read reads the table of a disk with the given number of sectors. It falls back to the backup if
// the primary copy is damaged. A table that is intact but fails Check is returned with the error:
// other systems' partitions need not be in order.
func Read(r io.ReaderAt, sectors int64) (Table, error) {
	t, err := readEither(r, sectors, 1)
	if err != nil {
		large, other := readEither(r, sectors, largeBlock)
		if other == nil || large.Sectors > 0 {
			t, err = large, other
		}
	}
	if err != nil {
		return t, err
	}
	mbr := make([]byte, SectorSize)
	if _, err := r.ReadAt(mbr, 0); err != nil {
		return Table{}, fmt.Errorf("read MBR: %w", err)
	}
	t.Hybrid = mbr[mbrEntries+4] != mbrProtective && mbr[mbrEntries+16+4] == mbrProtective
	return t, nil
}

// readEither reads the primary copy or else the backup, for logical blocks of that many sectors.
func readEither(r io.ReaderAt, sectors, block int64) (Table, error) {
	t, err := readAt(r, block, block)
	if err == nil {
		_, other := readAt(r, t.Sectors-block, block)
		t.Damaged = other != nil
		return t, nil
	}
	backup, other := readAt(r, sectors-block, block)
	if other != nil && t.Sectors > 0 {
		return t, err
	}
	backup.Damaged = true
	return backup, other
}

// header encodes a GPT header (UEFI specification, table 5.5). The parameters sector, other and
// entriesAt are sector numbers. They locate this header, the second copy of the header, and this
// header's partition entries.
func (t Table) header(entries []byte, sector, other, entriesAt int64) []byte {
	block := t.block()
	h, le := make([]byte, block*SectorSize), binary.LittleEndian
	copy(h, "EFI PART")
	le.PutUint32(h[8:], 0x00010000)
	le.PutUint32(h[12:], headerSize)
	le.PutUint64(h[24:], uint64(sector/block))
	le.PutUint64(h[32:], uint64(other/block))
	le.PutUint64(h[40:], uint64(t.firstUsable()/block))
	le.PutUint64(h[48:], uint64(t.lastUsable()/block))
	copy(h[56:], t.ID[:])
	le.PutUint64(h[72:], uint64(entriesAt/block))
	le.PutUint32(h[80:], entriesMax)
	le.PutUint32(h[84:], entrySize)
	le.PutUint32(h[88:], crc32.ChecksumIEEE(entries))
	le.PutUint32(h[16:], crc32.ChecksumIEEE(h[:headerSize]))
	return h
}

// entries encodes the partition entry array. Offsets: UEFI specification, table 5.6.
func (t Table) entries() []byte {
	b, le := make([]byte, entriesMax*entrySize), binary.LittleEndian
	for i, p := range t.Partitions {
		if p.Type == (GUID{}) {
			continue
		}
		e := b[i*entrySize:]
		copy(e, p.Type[:])
		copy(e[16:], p.ID[:])
		le.PutUint64(e[32:], uint64(p.First/t.block()))
		le.PutUint64(e[40:], uint64(p.Last/t.block()))
		le.PutUint64(e[48:], p.Attributes)
		for j, unit := range utf16.Encode([]rune(p.Name)) {
			le.PutUint16(e[56+2*j:], unit)
		}
	}
	return b
}

func readAt(r io.ReaderAt, sector, block int64) (Table, error) {
	h, le := make([]byte, SectorSize), binary.LittleEndian
	if _, err := r.ReadAt(h, sector*SectorSize); err != nil {
		return Table{}, fmt.Errorf("read partition table at sector %d: %w", sector, err)
	}
	sum := le.Uint32(h[16:])
	le.PutUint32(h[16:], 0)
	if string(h[:8]) != "EFI PART" || le.Uint32(h[12:]) != headerSize || crc32.ChecksumIEEE(h[:headerSize]) != sum ||
		le.Uint64(h[24:]) != uint64(sector/block) || le.Uint32(h[80:]) != entriesMax || le.Uint32(h[84:]) != entrySize {
		return Table{}, ErrNoTable
	}
	entries := make([]byte, entriesMax*entrySize)
	if _, err := r.ReadAt(entries, int64(le.Uint64(h[72:]))*block*SectorSize); err != nil {
		return Table{}, fmt.Errorf("read partitions: %w", err)
	}
	if crc32.ChecksumIEEE(entries) != le.Uint32(h[88:]) {
		return Table{}, ErrNoTable
	}
	t := Table{ID: GUID(h[56:72]), Sectors: (int64(max(le.Uint64(h[24:]), le.Uint64(h[32:]))) + 1) * block, LargeBlocks: block == largeBlock}
	for i := range entriesMax {
		e := entries[i*entrySize:]
		p := Partition{Type: GUID(e[:16])}
		if p.Type != (GUID{}) {
			p.ID = GUID(e[16:32])
			p.First, p.Last = int64(le.Uint64(e[32:]))*block, (int64(le.Uint64(e[40:]))+1)*block-1
			p.Attributes = le.Uint64(e[48:])
			p.Name = name(e[56:entrySize])
		}
		t.Partitions = append(t.Partitions, p)
	}
	for n := len(t.Partitions); n > 0 && t.Partitions[n-1].Type == (GUID{}); n-- {
		t.Partitions = t.Partitions[:n-1]
	}
	return t, t.Check()
}

func name(b []byte) string {
	var units []uint16
	for ; len(b) > 0; b = b[2:] {
		unit := binary.LittleEndian.Uint16(b)
		if unit == 0 {
			break
		}
		units = append(units, unit)
	}
	return string(utf16.Decode(units))
}
