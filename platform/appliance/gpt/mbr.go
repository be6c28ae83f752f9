package gpt

import "encoding/binary"

const (
	mbrEntries    = 446
	mbrProtective = 0xEE
	mbrFAT32      = 0x0C // FAT32 with LBA addressing
)

// mbr encodes sector 0, the protective MBR, which stops tools without GPT support from treating the
// disk as empty (UEFI specification, tables 5.3 and 5.4). Linux recognizes a GPT disk only if the
// protective entry starts at sector 1 (block/partitions/efi.c).
func (t Table) mbr() []byte {
	b := make([]byte, SectorSize)
	b[510], b[511] = 0x55, 0xAA
	if !t.Hybrid || len(t.Partitions) == 0 {
		mbrEntry(b[mbrEntries:], mbrProtective, 1, t.Sectors-1)
		return b
	}
	first := t.Partitions[0]
	mbrEntry(b[mbrEntries:], mbrFAT32, first.First, first.Last-first.First+1)
	mbrEntry(b[mbrEntries+16:], mbrProtective, 1, first.First-1)
	return b
}

func mbrEntry(e []byte, kind byte, first, sectors int64) {
	copy(e[1:], []byte{0xFE, 0xFF, 0xFF}) // the CHS address that means "out of range"
	copy(e[5:], []byte{0xFE, 0xFF, 0xFF})
	if first == 1 {
		copy(e[1:], []byte{0x00, 0x02, 0x00}) // sector 1 as a CHS address
	}
	if kind == mbrProtective {
		copy(e[5:], []byte{0xFF, 0xFF, 0xFF})
	}
	e[4] = kind
	binary.LittleEndian.PutUint32(e[8:], uint32(first))
	binary.LittleEndian.PutUint32(e[12:], uint32(min(sectors, 0xFFFFFFFF)))
}
