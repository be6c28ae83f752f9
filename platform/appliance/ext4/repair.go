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

// changingFields are the byte ranges of the superblock that may differ from the template's.
var changingFields = [...][2]int{
	{0x00, 0x14},   // numbers of inodes and blocks
	{0x2C, 0x38},   // times and number of mounts
	{0x3A, 0x3C},   // state
	{0x40, 0x44},   // time of the last check
	{0x68, 0x78},   // UUID
	{0x88, 0xC8},   // last mount point
	{0xCE, 0xD0},   // reserved group descriptor blocks
	{0xE8, 0xFC},   // first orphaned inode, and hash seed
	{0x104, 0x108}, // first meta block group
	{0x150, 0x15C}, // high halves of the numbers of blocks
	{0x178, 0x180}, // kilobytes written
	{0x194, 0x200}, // record of errors
	{0x248, 0x24C}, // overhead
	{0x274, 0x27C}, // high bytes of times, and error codes
	{checksumAt, superSize},
}

// changingFlags are the feature bits that mounting and growing change, by byte offset: resize_inode,
// and needs_recovery with meta_bg.
var changingFlags = map[int]byte{0x5C: 0x10, 0x60: 0x04 | 0x10}

// RepairSuperblock repairs a superblock whose checksum does not match, and reports whether it did.
// The kernel refuses to mount such a file system, before it replays the journal.
//
// The superblock spans two 512-byte sectors, so a power cut can tear a write of it. The first sector
// holds the file system's state, and either version of it is valid. The second holds the checksum.
// RepairSuperblock corrects a single flipped bit. Otherwise it assumes a torn write and recomputes
// the checksum, unless the superblock has a value that the kernel would not have written.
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
		if !plausible(super, blocks[0][superAt:]) || !matchesBackup(f, super) {
			return false, errors.New("the superblock is corrupt, and an interrupted write does not explain it")
		}
		setChecksum(super)
	}
	if _, err := f.WriteAt(super, superAt); err != nil {
		return false, fmt.Errorf("write the superblock: %w", err)
	}
	return true, nil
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

// plausible reports whether a superblock can describe the template's file system after use.
func plausible(super, template []byte) bool {
	masked := bytes.Clone(super)
	for _, f := range changingFields {
		copy(masked[f[0]:f[1]], template[f[0]:])
	}
	for at, flags := range changingFlags {
		masked[at] = masked[at]&^flags | template[at]&flags
	}
	if !bytes.Equal(masked, template[:superSize]) {
		return false
	}
	return field(super, inodesAt) == groups(super)*field(super, inodesPerGroupAt)
}

// matchesBackup reports whether the superblock has the hash seed of its backup in the second group,
// or has no valid backup. With a wrong seed, files would vanish from large directories.
func matchesBackup(r io.ReaderAt, super []byte) bool {
	backup := make([]byte, superSize)
	if _, err := r.ReadAt(backup, field(super, blocksPerGroupAt)*blockSize); err != nil || groups(super) < 2 || !checksumMatches(backup) {
		return true
	}
	return bytes.Equal(super[hashSeedAt:hashSeedAt+16], backup[hashSeedAt:hashSeedAt+16])
}

func field(super []byte, at int) int64 { return int64(binary.LittleEndian.Uint32(super[at:])) }

func groups(super []byte) int64 {
	blocks, perGroup := field(super, blocksHighAt)<<32|field(super, blocksAt), field(super, blocksPerGroupAt)
	return (blocks + perGroup - 1) / perGroup
}
