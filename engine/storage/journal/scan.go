package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/bits"

	"cairn/platform/vfs"
)

// readAttempts is how many times a read is attempted before its blocks count as corrupt.
const readAttempts = 3

// Damage describes corruption in a journal file.
type Damage struct {
	File     string
	Position int64
	Cause    error
}

// Error returns the file, the position and the cause.
func (d *Damage) Error() string { return fmt.Sprintf("%s at byte %d: %v", d.File, d.Position, d.Cause) }

var (
	errFrames  = errors.New("a commit is unreadable")
	errFlipped = errors.New("a commit has a flipped bit")
)

// scanner reads the frames of one file.
type scanner struct {
	vfs.File
	name string
	header
	buf []byte
	// failures counts the reads that have failed with an I/O error in every attempt.
	failures int
}

// scanned is the result of reading a frame. Its entries are valid until the next read.
type scanned struct {
	entries   []byte
	blocks    uint32
	previous  uint32
	corrected bool
	// started is the only field that is set for an invalid frame. It reports that the block has the
	// salt and the block number of a frame.
	started bool
}

func (s *scanner) damage(block uint32, cause error) *Damage {
	return &Damage{s.name, int64(block) * BlockBytes, cause}
}

// read reads whole blocks. It returns nil if they are unreadable or beyond the end of the file.
func (s *scanner) read(block, blocks uint32) []byte {
	if s.buf == nil {
		s.buf = make([]byte, FrameBytesMax)
	}
	b := s.buf[:blocks*BlockBytes]
	for range readAttempts {
		if n, err := s.ReadAt(b, int64(block)*BlockBytes); n == len(b) {
			return b
		} else if errors.Is(err, io.EOF) {
			return nil
		}
	}
	s.failures++
	return nil
}

func (s *scanner) headerAt(block uint32) (header, error) {
	b := s.read(block, 1)
	if b == nil {
		return header{}, errHeader
	}
	return parseHeader(b)
}

// frameAt returns the frame that starts at a block, if there is a valid one.
func (s *scanner) frameAt(block uint32) (scanned, bool) {
	b := s.read(block, 1)
	if b == nil {
		return scanned{}, false
	}
	if bits.OnesCount64(binary.BigEndian.Uint64(b[atSalt:])^s.salt)+bits.OnesCount32(binary.BigEndian.Uint32(b[atBlock:])^block) > 1 {
		return scanned{}, false
	}
	length := binary.BigEndian.Uint32(b[atLength:])
	f, ok := s.frameOf(block, length)
	// The length determines what the checksum covers, so a flipped bit in it is found by trying.
	for bit := 0; bit < 32 && !ok; bit++ {
		f, ok = s.frameOf(block, length^1<<bit)
	}
	f.started = true
	return f, ok
}

func (s *scanner) frameOf(block, length uint32) (scanned, bool) {
	if length < frameHeaderBytes || length > FrameBytesMax || block+blocksOf(int(length)) >= s.blocks {
		return scanned{}, false
	}
	b := s.read(block, blocksOf(int(length)))
	if b == nil {
		return scanned{}, false
	}
	b = b[:length]
	ok, corrected := checkFrame(b)
	if !ok || binary.BigEndian.Uint64(b[atSalt:]) != s.salt || binary.BigEndian.Uint32(b[atBlock:]) != block {
		return scanned{}, false
	}
	return scanned{entries: b[frameHeaderBytes:], blocks: blocksOf(len(b)), previous: binary.BigEndian.Uint32(b[atPrevious:]), corrected: corrected}, true
}

// Extent is the part of a journal file that was written at some point in time.
type Extent struct {
	// Generation identifies the content. The extent is outdated once its file has been retired.
	Generation uint64

	name   string
	header header
	end    uint32
}

// Extents returns the written parts of both files, for Verify.
func (j *Journal) Extents() []Extent {
	var all []Extent
	for _, f := range [...]*file{&j.previous, &j.current} {
		all = append(all, Extent{f.generation, f.name, f.header, f.next})
	}
	return all
}

// Verify reads the extent from the device, and returns its first corruption, or nil. It may run
// concurrently with commits. The result is meaningless if the file was retired in the meantime.
func (e Extent) Verify(fs vfs.FS) *Damage {
	s := scanner{name: e.name, header: e.header}
	var err error
	if s.File, err = fs.Open(e.name, vfs.ReadOnly); err != nil {
		return s.damage(0, err)
	}
	defer s.Close()
	vfs.DropCache(s.File, 0, 0)
	defer vfs.DropCache(s.File, 0, 0)
	for _, at := range [...]uint32{0, s.blocks - 1} {
		if h, err := s.headerAt(at); err != nil || h != e.header {
			return s.damage(at, errHeader)
		}
	}
	for at := uint32(1); at < e.end; {
		f, ok := s.frameAt(at)
		switch {
		case !ok:
			return s.damage(at, errFrames)
		case f.corrected:
			return s.damage(at, errFlipped)
		}
		at += f.blocks
	}
	return nil
}
