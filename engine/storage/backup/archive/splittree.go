package archive

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"
)

const (
	// splitFrameBytes is large, because the checksums between two frames differ in every backup.
	splitFrameBytes = 16 << 20
	// edgeBytes covers the first and the last record of the znodes, which have the zxid and a checksum.
	edgeBytes = 128
)

// splitTree writes the frames of the znodes and the last frame in parts. The bytes that differ in
// every backup get small parts of their own.
func splitTree(tree io.Reader, size int64, partBytes int, emit func([]byte) error) error {
	c := newChunker(partBytes, emit)
	small := size <= int64(partBytes/partSpread)
	for first := true; first || size > 0; first = false {
		length := min(size, splitFrameBytes)
		size -= length
		c.add(binary.BigEndian.AppendUint32([]byte{byte(kindTree)}, uint32(length)))
		c.addSum()
		edge := min(edgeBytes, length/2)
		for i, n := range []int64{edge, length - 2*edge, edge} {
			if i > 0 && !small {
				c.cut()
			}
			c.searching = i == 1 && !small
			if _, err := io.CopyN(c, tree, n); c.err != nil {
				return c.err
			} else if err != nil {
				return fmt.Errorf("read the znodes: %w", err)
			}
		}
		c.addSum()
	}
	end := frameWriter{w: c, sum: c.sum}
	if err := end.write(kindEnd, []byte("{}")); err != nil {
		return err
	}
	c.cut()
	return c.err
}

// chunker cuts a stream where a rolling hash of its last 64 bytes is small, as in FastCDC (Xia et
// al., USENIX ATC 2016).
type chunker struct {
	partBytes int
	emit      func([]byte) error
	err       error // the first error of emit
	gear      [256]uint64

	searching bool // for places to cut
	part      []byte
	hash      uint64
	sum       uint32 // the cumulative checksum of the frames
}

func newChunker(partBytes int, emit func([]byte) error) *chunker {
	c := &chunker{partBytes: partBytes, emit: emit}
	for i := range c.gear {
		sum := sha256.Sum256([]byte{byte(i)})
		c.gear[i] = binary.BigEndian.Uint64(sum[:])
	}
	return c
}

// Write implements io.Writer.
func (c *chunker) Write(data []byte) (int, error) {
	from, threshold := 0, math.MaxUint64/uint64(c.partBytes)
	for i := 0; c.searching && i < len(data); i++ {
		c.hash = c.hash<<1 + c.gear[data[i]]
		size := len(c.part) + i + 1 - from
		if (c.hash < threshold && size >= c.partBytes/partSpread) || size >= c.partBytes*partSpread {
			c.add(data[from : i+1])
			c.cut()
			from = i + 1
		}
	}
	c.add(data[from:])
	return len(data), c.err
}

func (c *chunker) add(data []byte) {
	c.part, c.sum = append(c.part, data...), crc32.Update(c.sum, castagnoli, data)
}

func (c *chunker) addSum() { c.part = binary.BigEndian.AppendUint32(c.part, c.sum) }

func (c *chunker) cut() {
	if c.err == nil && len(c.part) > 0 {
		c.err = c.emit(c.part)
	}
	c.part = c.part[:0]
}
