package journal

import (
	"encoding/binary"
	"errors"
	"fmt"

	"cairn/engine/storage/bitflip"
)

// BlockBytes is the unit of all writes to a journal file. No two commits share a block, so a torn
// write cannot damage an earlier commit.
const BlockBytes = 4 << 10

const (
	headerMagic   = "cairnjnl"
	headerVersion = 1
	headerBytes   = 52
)

// ErrVersion means that a journal file was written in a newer format.
var ErrVersion = errors.New("unsupported commit journal version")

var errHeader = errors.New("the header is corrupt")

// header is stored in the first and in the last block of a journal file.
//
//	| magic, 8 | version, uint32 | directory id, 16 | generation, uint64 | salt, uint64 |
//	| blocks, uint32 | CRC-32C of these, uint32 |
type header struct {
	directory [16]byte
	// generation orders the two files. It increases each time that a file is retired.
	generation uint64
	// salt is random, and is repeated in every frame. A new salt invalidates all frames of the file.
	// Clients cannot know it, so their records cannot be mistaken for a frame.
	salt   uint64
	blocks uint32 // length of the file
}

func (h header) encode(block []byte) {
	clear(block)
	b := append(block[:0], headerMagic...)
	b = binary.BigEndian.AppendUint32(b, headerVersion)
	b = append(b, h.directory[:]...)
	b = binary.BigEndian.AppendUint64(b, h.generation)
	b = binary.BigEndian.AppendUint64(b, h.salt)
	b = binary.BigEndian.AppendUint32(b, h.blocks)
	binary.BigEndian.PutUint32(block[len(b):], bitflip.Checksum(b))
}

func parseHeader(block []byte) (header, error) {
	b, sum := block[:headerBytes-4], binary.BigEndian.Uint32(block[headerBytes-4:])
	if bitflip.Checksum(b) != sum || string(b[:8]) != headerMagic {
		return header{}, errHeader
	}
	if v := binary.BigEndian.Uint32(b[8:]); v != headerVersion {
		return header{}, fmt.Errorf("%w %d, want %d", ErrVersion, v, headerVersion)
	}
	return header{
		directory:  [16]byte(b[12:]),
		generation: binary.BigEndian.Uint64(b[28:]),
		salt:       binary.BigEndian.Uint64(b[36:]),
		blocks:     binary.BigEndian.Uint32(b[44:]),
	}, nil
}
