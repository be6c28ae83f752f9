package batch

import (
	"encoding/binary"

	"github.com/pierrec/lz4/v4"
)

// lz4BlockBytesMax is the most that a Streamer decompresses in one piece. It covers a batch of the
// default max.message.bytes.
const lz4BlockBytesMax = 1<<20 + 4<<10

// onlyLZ4Block returns the compressed block of an LZ4 frame that has exactly one, or nil.
func onlyLZ4Block(frame []byte) []byte {
	const (
		magic, headerSize = 0x184D2204, 7
		// The flags: version 1 with independent blocks, and a checksum that the batch's CRC makes redundant.
		plainFlags, contentChecksum = 0x60, 0x04
	)
	if len(frame) < headerSize+4 || binary.LittleEndian.Uint32(frame) != magic || frame[4]&^contentChecksum != plainFlags {
		return nil
	}
	size, rest := int64(binary.LittleEndian.Uint32(frame[headerSize:])), frame[headerSize+4:]
	trailer := int64(4) // the end mark
	if frame[4]&contentChecksum != 0 {
		trailer += 4
	}
	if size == 0 || size+trailer != int64(len(rest)) || binary.LittleEndian.Uint32(rest[size:]) != 0 {
		return nil
	}
	return rest[:size]
}

// openLZ4Block returns the content of an LZ4 frame with a single block of at most bytesMax bytes, or
// nil for any other frame. Most batches are such frames. The frame reader would take 8 MiB for them
// if the producer declares the largest block size, as franz-go does.
func (s *Streamer) openLZ4Block(frame []byte, bytesMax int) []byte {
	block := onlyLZ4Block(frame)
	if block == nil {
		return nil
	}
	for size := max(len(s.block), 64<<10); ; size *= 4 {
		if size = min(size, lz4BlockBytesMax); len(s.block) < size {
			s.block = make([]byte, size)
		}
		n, err := lz4.UncompressBlock(block, s.block)
		if err == nil && n <= bytesMax {
			return s.block[:n]
		}
		if err == nil || size == lz4BlockBytesMax {
			return nil
		}
	}
}
