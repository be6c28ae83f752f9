package ext4

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Further offsets in the superblock.
const (
	inodesAt         = 0x00
	blocksPerGroupAt = 0x20
	inodesPerGroupAt = 0x28
	blocksHighAt     = 0x150
)

// fixedFields are byte ranges of the superblock that never differ from the template's.
var fixedFields = [...][2]int{
	{0x14, 0x2C},   // the first block, and the sizes of blocks and groups
	{0x38, 0x3A},   // the magic number
	{0x54, 0x5A},   // the first inode, and the size of inodes
	{0x64, 0x68},   // the read-only features
	{0xE0, 0xE4},   // the journal's inode
	{0xFE, 0x100},  // the size of group descriptors
	{0x270, 0x274}, // the seed of the other checksums
}

// RepairSuperblock repairs a superblock whose checksum does not match, and reports whether it did.
// The kernel refuses to mount such a file system, before it replays the journal.
//
// The superblock spans two 512-byte sectors, so a power cut can tear a write of it. The first sector
// holds the file system's state, and either version of it is valid. The second holds the checksum.
// RepairSuperblock corrects a single flipped bit. Otherwise it assumes a torn write and recomputes
// the checksum, unless the superblock's geometry is wrong too.
func RepairSuperblock(f interface {
	io.ReaderAt
	io.WriterAt
}) (repaired bool, err error) {
	super := make([]byte, superSize)
	if _, err := f.ReadAt(super, superAt); err != nil {
		return false, fmt.Errorf("read the superblock: %w", err)
	}
	if checksumMatches(super) {
		return false, nil
	}
	if !correctBit(super) {
		blocks, err := decompress()
		if err != nil {
			return false, err
		}
		if !hasGeometry(super, blocks[0][superAt:]) {
			return false, errors.New("the superblock is corrupt, and an interrupted write does not explain it")
		}
		binary.LittleEndian.PutUint32(super[checksumAt:], checksum(super))
	}
	if _, err := f.WriteAt(super, superAt); err != nil {
		return false, fmt.Errorf("write the superblock: %w", err)
	}
	return true, nil
}

func checksumMatches(super []byte) bool {
	return binary.LittleEndian.Uint32(super[checksumAt:]) == checksum(super)
}

// correctBit inverts the one bit that makes the checksum match, and reports whether there is one.
func correctBit(super []byte) bool {
	for bit := range 8 * len(super) {
		if super[bit/8] ^= 1 << (bit % 8); checksumMatches(super) {
			return true
		}
		super[bit/8] ^= 1 << (bit % 8)
	}
	return false
}

// hasGeometry reports whether a superblock can describe the template's file system, grown or not.
func hasGeometry(super, template []byte) bool {
	for _, f := range fixedFields {
		if !bytes.Equal(super[f[0]:f[1]], template[f[0]:f[1]]) {
			return false
		}
	}
	field := func(at int) uint64 { return uint64(binary.LittleEndian.Uint32(super[at:])) }
	blocks, perGroup := field(blocksHighAt)<<32|field(blocksAt), field(blocksPerGroupAt)
	return field(inodesAt) == (blocks+perGroup-1)/perGroup*field(inodesPerGroupAt)
}
