package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/bits"
	"path"

	"cairn/engine/storage/damage"
	"cairn/engine/storage/quarantine"
	"cairn/platform/vfs"
)

// A CRC-32C can locate a flipped bit as well as detect it: each single-bit error changes the
// checksum differently, so the XOR of the stored and the computed checksum (the syndrome)
// identifies the bit. The code's Hamming distance is at least 4 for blocks below 256 MiB, so two
// flipped bits are never mistaken for one (Castagnoli, Bräuer and Herrmann, 1993). Random damage to
// a block of n bits looks like a single flip with a probability of n / 2^32.

const (
	// snapshotFlipsMax limits how many flipped bits are corrected in one snapshot, because each
	// correction costs a pass over the file.
	snapshotFlipsMax = 64
	// sectorBytes is the unit that a device writes atomically.
	sectorBytes = 512
	// shortRecordBytes is the length up to which a bad record is corrected even if it looks like a
	// torn write. At that length, the chance that a torn write has the checksum of a single flipped
	// bit is below 1 in 100,000.
	shortRecordBytes = 4 << 10
)

// flip is one inverted bit.
type flip struct {
	position int64
	mask     byte
}

// layout gives the position of a block's checksum and the bytes that the checksum covers. A block
// is a log record, or a snapshot's header or chunk.
type layout struct {
	sumAt   int
	covered [][2]int // byte ranges, in checksum order
}

func (l layout) syndrome(b []byte) uint32 {
	sum := uint32(0)
	for _, r := range l.covered {
		sum = crc32.Update(sum, castagnoli, b[r[0]:r[1]])
	}
	return sum ^ binary.BigEndian.Uint32(b[l.sumAt:])
}

// locate returns the single flipped bit that explains the syndrome (the XOR of the stored and the
// computed checksum), if there is such a bit.
func (l layout) locate(syndrome uint32) (flip, bool) {
	if bits.OnesCount32(syndrome) == 1 {
		bit := bits.TrailingZeros32(syndrome)
		return flip{int64(l.sumAt + 3 - bit/8), 1 << (bit % 8)}, true
	}
	// The flipped bit is in the data. Search from the last bit backwards: flipping the last bit
	// changes the checksum by the CRC polynomial, and the change for each earlier bit follows by
	// one more CRC shift.
	candidate := uint32(crc32.Castagnoli)
	for i := len(l.covered) - 1; i >= 0; i-- {
		for position := l.covered[i][1] - 1; position >= l.covered[i][0]; position-- {
			for mask := byte(0x80); mask != 0; mask >>= 1 {
				if candidate == syndrome {
					return flip{int64(position), mask}, true
				}
				candidate = candidate>>1 ^ crc32.Castagnoli&-(candidate&1)
			}
		}
	}
	return flip{}, false
}

// findFlip returns the bit whose inversion repairs the checksum of the block (a log record, or a
// snapshot's header or chunk) at the start of b. The block's first lengthBytes bytes hold length
// fields, from which the parse function derives the layout. A flipped bit in those fields moves the
// block's end, so the checksum cannot locate it; each of their bits is tried in turn instead. The
// buffer is unchanged on return.
func findFlip(b []byte, lengthBytes int, parse func([]byte) (layout, bool)) (flip, bool) {
	for bit := range 8 * min(lengthBytes, len(b)) {
		f := flip{int64(bit / 8), 1 << (bit % 8)}
		b[f.position] ^= f.mask
		l, ok := parse(b)
		ok = ok && l.syndrome(b) == 0
		b[f.position] ^= f.mask
		if ok {
			return f, true
		}
	}
	l, ok := parse(b)
	if !ok {
		return flip{}, false
	}
	return l.locate(l.syndrome(b))
}

func recordLayout(b []byte) (layout, bool) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size < headerBytes || size > uint64(len(b)-n) || uint64(binary.BigEndian.Uint32(b[n+8:])) != size-headerBytes {
		return layout{}, false
	}
	return layout{sumAt: n + 4, covered: [][2]int{{n, n + 4}, {n + 8, n + int(size)}}}, true
}

func snapshotHeadLayout(b []byte) (layout, bool) {
	if len(b) < snapshotHeadBytes {
		return layout{}, false
	}
	end := snapshotHeadBytes + int(min(binary.BigEndian.Uint32(b[12:]), snapshotChunkBytes))
	return layout{sumAt: end, covered: [][2]int{{0, end}}}, end+4 <= len(b)
}

func chunkLayout(b []byte) (layout, bool) {
	if len(b) < 8 {
		return layout{}, false
	}
	end := 8 + int(min(binary.BigEndian.Uint32(b), snapshotChunkBytes+1))
	if end == 8 {
		return layout{sumAt: 4, covered: [][2]int{{8, snapshotTrailBytes}}}, snapshotTrailBytes <= len(b)
	}
	return layout{sumAt: 4, covered: [][2]int{{8, end}}}, end+snapshotTrailBytes <= len(b)
}

// correctRecord corrects a single flipped bit in the record at the given position of a segment,
// provided that the result is a valid record with sequence number seq. The final argument is true
// for the log's last segment, where a bad record may be a torn write instead.
func correctRecord(segment []byte, position int, seq uint64, last bool) (flip, bool) {
	b := segment[position:]
	f, ok := findFlip(b, varintBytesMax+12, recordLayout)
	if !ok {
		return flip{}, false
	}
	b[f.position] ^= f.mask
	record, n, err := decodeRecord(b)
	if err != nil || record.seq != seq || last && looksTorn(segment, position, position+n) && provenAfter(b, seq) < 0 {
		b[f.position] ^= f.mask
		return flip{}, false
	}
	f.position += int64(position)
	return f, true
}

// looksTorn reports whether a long record contains a sector of zeros, which is typical of an
// interrupted write. Such a record is not corrected. Torn writes are far more frequent than flipped
// bits, and the checksum of a long torn record could match a single flipped bit by chance.
func looksTorn(segment []byte, from, to int) bool {
	if to-from <= shortRecordBytes {
		return false
	}
	for at := from - from%sectorBytes; at < to; at += sectorBytes {
		sector := segment[max(at, from):min(at+sectorBytes, to)]
		if len(sector) >= 8 && bytes.Equal(sector, zeros[:len(sector)]) {
			return true
		}
	}
	return false
}

// correctedFile applies bit corrections to the data read from a file, without modifying the file.
type correctedFile struct {
	vfs.File
	flips []flip
}

func (c *correctedFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := c.File.ReadAt(p, off)
	for _, f := range c.flips {
		if at := f.position - off; at >= 0 && at < int64(n) {
			p[at] ^= f.mask
		}
	}
	return n, err
}

// snapshotFlips returns the bits whose inversion makes a snapshot valid, at most one per chunk. The
// list is empty if the snapshot is already valid. The valid result is false if the snapshot cannot
// be corrected.
func snapshotFlips(fs vfs.FS, dir string, index uint64) (flips []flip, valid bool, err error) {
	f, err := fs.Open(path.Join(dir, snapshotName(index)), vfs.ReadOnly)
	if err != nil {
		return nil, false, fmt.Errorf("open a snapshot: %w", err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	file := &correctedFile{File: f}
	for range snapshotFlipsMax {
		_, err := checkSnapshot(file, dir, index)
		var bad *CorruptError
		if !errors.As(err, &bad) {
			return file.flips, err == nil, err
		}
		block := make([]byte, 8+snapshotChunkBytes+snapshotTrailBytes)
		n, err := file.ReadAt(block, bad.Position)
		if err != nil && !errors.Is(err, io.EOF) && !unreadable(err) {
			return nil, false, err
		}
		lengthBytes, parse := 4, chunkLayout
		if bad.Position == 0 {
			lengthBytes, parse = 16, snapshotHeadLayout
		}
		found, ok := findFlip(block[:n], lengthBytes, parse)
		if !ok {
			break
		}
		found.position += bad.Position
		file.flips = append(file.flips, found)
	}
	return nil, false, nil
}

// correctSnapshots finds the newest snapshot that is valid or can be made valid by correcting
// flipped bits, and corrects it. It returns that snapshot's index, or 0 if there is no such
// snapshot.
func (l *Log) correctSnapshots() (uint64, error) {
	indexes, err := l.snapshotFiles()
	if err != nil {
		return 0, err
	}
	for _, index := range indexes {
		flips, valid, err := snapshotFlips(l.deps.FS, l.snapDir, index)
		if err != nil {
			return 0, err
		}
		if valid {
			return index, l.writeCorrections(path.Join(l.snapDir, snapshotName(index)), flips)
		}
	}
	return 0, nil
}

// writeCorrections inverts the bits in place, flushes the file and records the repair. It needs no
// free disk space.
func (l *Log) writeCorrections(name string, flips []flip) (err error) {
	if len(flips) == 0 {
		return nil
	}
	kept := quarantine.Describe(l.deps.FS, l.cfg.Dir, name)
	f, err := l.deps.FS.Open(name, vfs.ReadWrite)
	if err != nil {
		return fmt.Errorf("correct a flipped bit: %w", err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for _, flip := range flips {
		var b [1]byte
		if _, err = f.ReadAt(b[:], flip.position); err == nil {
			_, err = f.WriteAt([]byte{b[0] ^ flip.mask}, flip.position)
		}
		if err != nil {
			return fmt.Errorf("correct a flipped bit in %s at byte %d: %w", name, flip.position, err)
		}
	}
	if err := f.Sync(); err != nil {
		return fmt.Errorf("flush %s after correcting it: %w", name, err)
	}
	l.repairs = append(l.repairs, damage.Report{
		Path: name, Position: flips[0].position, Cause: "the checksum does not match", State: damage.Repaired,
		Detail: fmt.Sprintf("number of flipped bits located by the checksum and corrected: %d; %s", len(flips), kept),
	})
	return nil
}
