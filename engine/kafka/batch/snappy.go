package batch

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/klauspost/compress/snappy"
)

const (
	// snappyWindow is the distance up to which a copy may always refer back. The compressors of Java
	// and librdkafka stay within 64 KiB.
	snappyWindow = 4 << 20
	// snappyStep is about how much is decompressed at a time.
	snappyStep = 1 << 20
)

// snappyReader decompresses snappy-java's blocks, or one unframed block of any size, as librdkafka
// writes it. It decodes the elements itself (format_description.txt), because the library needs
// memory for a whole block.
type snappyReader struct {
	compressed []byte // the blocks that follow
	begun      bool
	block      []byte // the rest of the current block
	missing    uint64 // the bytes that its remaining elements must yield
	literal    int    // the bytes at its start that belong to the current literal
	dropped    uint64 // the bytes of its output that have left the window
	out        []byte // the window, and then the unread data
	read       int    // where the unread data begins
}

func (s *snappyReader) Read(p []byte) (int, error) {
	for s.read == len(s.out) {
		next := s.decode
		if len(s.block) == 0 {
			next = s.nextBlock
		}
		if err := next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, s.out[s.read:])
	s.read += n
	return n, nil
}

func (s *snappyReader) nextBlock() error {
	if s.missing != 0 {
		return snappy.ErrCorrupt
	}
	if !s.begun {
		s.begun = true
		if !bytes.HasPrefix(s.compressed, xerialMagic) {
			return s.beginBlock(len(s.compressed))
		}
		if len(s.compressed) < xerialHeaderSize {
			return io.ErrUnexpectedEOF
		}
		s.compressed = s.compressed[xerialHeaderSize:]
	}
	if len(s.compressed) == 0 {
		return io.EOF
	}
	if len(s.compressed) < 4 {
		return io.ErrUnexpectedEOF
	}
	n := binary.BigEndian.Uint32(s.compressed)
	s.compressed = s.compressed[4:]
	if uint64(n) > uint64(len(s.compressed)) {
		return io.ErrUnexpectedEOF
	}
	return s.beginBlock(int(n))
}

func (s *snappyReader) beginBlock(size int) error {
	length, n := binary.Uvarint(s.compressed[:size])
	if n <= 0 || n > binary.MaxVarintLen32 {
		return snappy.ErrCorrupt
	}
	out := slices.Grow(s.out[:0], int(min(length, uint64(size)*snappyRatioMax, snappyWindow+2*snappyStep)))
	*s = snappyReader{compressed: s.compressed[size:], begun: true, block: s.compressed[n:size], missing: length, out: out}
	return nil
}

// decode appends about snappyStep bytes of the current block to the window.
func (s *snappyReader) decode() error {
	if excess := len(s.out) - snappyWindow; excess > 0 {
		s.out = append(s.out[:0], s.out[excess:]...)
		s.dropped += uint64(excess)
	}
	s.read = len(s.out)
	for len(s.block) > 0 && len(s.out)-s.read < snappyStep {
		if s.literal == 0 {
			if err := s.element(); err != nil {
				return err
			}
		}
		n := min(s.literal, snappyStep)
		s.out = append(s.out, s.block[:n]...)
		s.block, s.literal = s.block[n:], s.literal-n
	}
	return nil
}

// element performs a copy, or begins a literal.
func (s *snappyReader) element() error {
	const literal, shortCopy, longLiteral = 0, 1, 60
	kind, high := s.block[0]&3, uint64(s.block[0]>>2)
	width := [...]int{max(int(high)+1-longLiteral, 0), 1, 2, 4}[kind]
	if len(s.block) <= width {
		return snappy.ErrCorrupt
	}
	var field [8]byte
	copy(field[:], s.block[1:1+width])
	s.block = s.block[1+width:]
	length, operand := high+1, binary.LittleEndian.Uint64(field[:])
	switch {
	case kind == literal && width > 0:
		length = operand + 1
	case kind == shortCopy:
		length, operand = high&7+4, high>>3<<8|operand
	}
	if length > s.missing || (kind == literal && length > uint64(len(s.block))) {
		return snappy.ErrCorrupt
	}
	s.missing -= length
	if kind == literal {
		s.literal = int(length)
		return nil
	}
	return s.repeat(operand, int(length))
}

// repeat appends a copy of earlier output, which may overlap the copy.
func (s *snappyReader) repeat(distance uint64, length int) error {
	switch held := uint64(len(s.out)); {
	case distance == 0 || distance > held+s.dropped:
		return snappy.ErrCorrupt
	case distance > held:
		return fmt.Errorf("%w: a Snappy block refers back more than %d bytes; use smaller batches, or another codec", ErrTooLarge, snappyWindow)
	}
	for from := len(s.out) - int(distance); length > 0; {
		n := min(length, len(s.out)-from)
		s.out = append(s.out, s.out[from:from+n]...)
		length -= n
	}
	return nil
}
