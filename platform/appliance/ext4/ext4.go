// Package ext4 provides the empty file system of the data partition.
//
// PID 1 cannot run mkfs, because cairn is the only program on the disk. Instead, a 64 MiB file
// system created once by mke2fs is embedded in the binary, compressed to about 2 kB. The image's
// data partition starts as a copy of it, and a factory reset writes it again. The kernel then grows
// it online (EXT4_IOC_RESIZE_FS). The reserved group descriptors cover 4 TiB; beyond that, the
// kernel changes the layout itself.
//
// All copies start with the same UUID. PID 1 gives each machine its own before the first mount
// (SetIdentity). The package starts no goroutine. It must not mount anything.
package ext4

import (
	"bytes"
	"compress/gzip"
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

//go:generate go run template.go

//go:embed template.gz
var compressed []byte

const (
	Size = 64 << 20 // bytes of the file system before it grows

	blockSize = 4096
	writeSize = 1 << 20

	// Offsets in the superblock: Linux, Documentation/filesystems/ext4/super.rst.
	superAt      = 1024
	superSize    = 1024
	blocksAt     = 0x04
	freeBlocksAt = 0x0C
	mountsAt     = 0x34
	magicAt      = 0x38
	uuidAt       = 0x68
	hashSeedAt   = 0xEC
	checksumAt   = 0x3FC
	superMagic   = 0xEF53
)

// ErrUsed means that a file system has already been mounted, so its identity can no longer be
// changed.
var ErrUsed = errors.New("the file system has already been mounted")

// Identity holds the values that make a file system unique. Both are random.
type Identity struct {
	UUID     [16]byte
	HashSeed [16]byte // makes the hash order of directory entries unpredictable
}

// Write writes the empty file system to a partition of at least Size bytes. It zeroes the areas
// where old content would do harm, such as the journal, and leaves the rest of the partition
// untouched.
func Write(w io.WriterAt) error {
	blocks, err := decompress()
	if err != nil {
		return err
	}
	buf := make([]byte, writeSize)
	for at := int64(0); at < used(blocks)*blockSize; at += writeSize {
		clear(buf)
		for i := range int64(writeSize / blockSize) {
			copy(buf[i*blockSize:], blocks[at/blockSize+i])
		}
		if _, err := w.WriteAt(buf, at); err != nil {
			return fmt.Errorf("write the empty file system at byte %d: %w", at, err)
		}
	}
	return nil
}

// Fresh reports whether r holds the file system as Write left it: never mounted, and still with the
// template's identity.
func Fresh(r io.ReaderAt) (bool, error) {
	super, err := readSuper(r)
	if err != nil {
		return false, err
	}
	blocks, err := decompress()
	if err != nil {
		return false, err
	}
	return bytes.Equal(super, blocks[0][superAt:superAt+superSize]), nil
}

// SetIdentity sets the identity of a file system that has never been mounted. A single 1024-byte
// write to the superblock is enough: backup superblocks do not exist until the file system grows,
// and the seed of the other checksums is stored separately from the UUID.
func SetIdentity(f interface {
	io.ReaderAt
	io.WriterAt
}, id Identity) error {
	super, err := readSuper(f)
	if err != nil {
		return err
	}
	if binary.LittleEndian.Uint16(super[mountsAt:]) != 0 {
		return ErrUsed
	}
	copy(super[uuidAt:], id.UUID[:])
	copy(super[hashSeedAt:], id.HashSeed[:])
	setChecksum(super)
	if _, err := f.WriteAt(super, superAt); err != nil {
		return fmt.Errorf("write the superblock: %w", err)
	}
	return nil
}

func readSuper(r io.ReaderAt) ([]byte, error) {
	super := make([]byte, superSize)
	if _, err := r.ReadAt(super, superAt); err != nil {
		return nil, fmt.Errorf("read the superblock: %w", err)
	}
	if magic := binary.LittleEndian.Uint16(super[magicAt:]); magic != superMagic {
		return nil, fmt.Errorf("not an ext4 file system: magic number %#x, expected %#x", magic, superMagic)
	}
	if !checksumMatches(super) {
		return nil, errors.New("the superblock is corrupt: checksum mismatch")
	}
	return super, nil
}

// checksum computes the kernel's crc32c of a superblock. Unlike Go's, the kernel's CRC does not
// invert the result.
func checksum(super []byte) uint32 {
	return ^crc32.Checksum(super[:checksumAt], crc32.MakeTable(crc32.Castagnoli))
}

func checksumMatches(super []byte) bool {
	return binary.LittleEndian.Uint32(super[checksumAt:]) == checksum(super)
}

func setChecksum(super []byte) { binary.LittleEndian.PutUint32(super[checksumAt:], checksum(super)) }

// used returns the number of blocks in use. They are contiguous from block 0, and end with the
// journal.
func used(blocks map[int64][]byte) int64 {
	super := blocks[0][superAt:]
	return int64(binary.LittleEndian.Uint32(super[blocksAt:]) - binary.LittleEndian.Uint32(super[freeBlocksAt:]))
}

// decompress returns the template's non-zero blocks, keyed by block number.
func decompress() (map[int64][]byte, error) {
	z, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, fmt.Errorf("decompress the empty file system: %w", err)
	}
	data, err := io.ReadAll(z)
	if err != nil {
		return nil, fmt.Errorf("decompress the empty file system: %w", err)
	}
	blocks := map[int64][]byte{}
	for ; len(data) > 0; data = data[4+blockSize:] {
		blocks[int64(binary.BigEndian.Uint32(data))] = data[4 : 4+blockSize]
	}
	return blocks, nil
}
