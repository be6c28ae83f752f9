package seglog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sort"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/bitflip"
)

// offsetRow is a row of a segment's .offsets.tmp file, which holds the base offsets of the batches
// beside the gaps that a follower has copied. Every other batch is held in place by its neighbours.
// Unlike .offsetsum, the file can grow with the active segment.
//
// A row applies only to a batch with the same position and CRC, so that a file which is left from
// other data has no effect.
type offsetRow struct {
	position, crc uint32
	base          int64
}

const (
	offsetRowSize = 20
	// offsetRowsPerRead is how many rows a cursor buffers.
	offsetRowsPerRead = 200
)

func rowOf(h *batch.Header, position int64) offsetRow {
	return offsetRow{uint32(position), h.CRC, h.BaseOffset}
}

func (r offsetRow) append(b []byte) []byte {
	from := len(b)
	b = binary.BigEndian.AppendUint32(b, r.position)
	b = binary.BigEndian.AppendUint32(b, r.crc)
	b = binary.BigEndian.AppendUint64(b, uint64(r.base))
	return binary.BigEndian.AppendUint32(b, bitflip.Checksum(b[from:]))
}

// parseOffsetRow parses a row, and corrects a single flipped bit. The row is usable if ok is true.
// intact is false if it has any damage.
func parseOffsetRow(b []byte) (r offsetRow, ok, intact bool) {
	fields, stored := [offsetRowSize - 4]byte(b), binary.BigEndian.Uint32(b[offsetRowSize-4:])
	intact = bitflip.Checksum(fields[:]) == stored
	ok = intact || bitflip.Correct(fields[:], stored)
	return offsetRow{binary.BigEndian.Uint32(fields[:]), binary.BigEndian.Uint32(fields[4:]), int64(binary.BigEndian.Uint64(fields[8:]))}, ok, intact
}

// offsetCursor reads the rows of one segment. It is fastest for ascending positions, and keeps no
// file open. The zero value has no rows.
type offsetCursor struct {
	files *segmentFiles
	count int64
	// next is the first row whose position may be at or beyond asked, the position of the latest
	// look-up. It is valid only if sought is true.
	next, requested int64
	sought          bool
	first           int64 // number of the first row in buf
	buf             []byte
	// damaged is set if a row that was read is corrupt, or is missing from the file.
	damaged bool
	err     error // the first error that is no damage
}

func (f *segmentFiles) offsetCursor() offsetCursor {
	return offsetCursor{files: f, count: f.offsetRows.Load()}
}

// check compares the base offset of the batch at a position with its row. confirmed is true if there
// is a row, and it agrees.
func (c *offsetCursor) check(h *batch.Header, position int64) (confirmed bool, err error) {
	base, ok := c.recorded(h, position)
	if ok && base != h.BaseOffset {
		return false, fmt.Errorf("%w: the batch at offset %d was written at offset %d", errDamaged, h.BaseOffset, base)
	}
	return ok, c.err
}

// recorded returns the base offset with which the batch at a position was written, if it has a row.
func (c *offsetCursor) recorded(h *batch.Header, position int64) (base int64, ok bool) {
	if c.count == 0 {
		return 0, false
	}
	if !c.sought || position < c.requested {
		c.next = int64(sort.Search(int(c.count), func(i int) bool {
			r, ok := c.row(int64(i), 1)
			return !ok || int64(r.position) >= position // an unusable row only makes the scan start earlier
		}))
	}
	c.sought, c.requested = true, position
	for ; c.next < c.count; c.next++ {
		if r, ok := c.row(c.next, offsetRowsPerRead); ok && int64(r.position) >= position {
			return r.base, int64(r.position) == position && r.crc == h.CRC
		}
	}
	return 0, false
}

// row returns row i. If the row is not buffered, it reads up to ahead rows.
func (c *offsetCursor) row(i, ahead int64) (offsetRow, bool) {
	if i < c.first || (i-c.first)*offsetRowSize >= int64(len(c.buf)) {
		c.read(i, min(ahead, c.count-i))
	}
	r, ok, intact := parseOffsetRow(c.buf[(i-c.first)*offsetRowSize:])
	c.damaged = c.damaged || !intact
	return r, ok
}

// read buffers n rows. Rows that cannot be read are zeros, which is no valid row.
func (c *offsetCursor) read(first, n int64) {
	c.first, c.buf = first, append(c.buf[:0], make([]byte, n*offsetRowSize)...)
	h, err := c.files.open(suffixOffsets)
	if err == nil {
		err = readFull(tolerant{File: h.File()}, c.buf, first*offsetRowSize)
		h.Release()
	}
	if c.files.gone.Load() {
		err = ErrOutOfRange
	} else if isGone(err) || isShort(err) {
		err = nil
	}
	if c.err == nil {
		c.err = err
	}
}

// each calls visit for every usable row, until visit fails.
func (c *offsetCursor) each(visit func(offsetRow) error) error {
	for i := int64(0); i < c.count && c.err == nil; i++ {
		r, ok := c.row(i, offsetRowsPerRead)
		if !ok {
			continue
		}
		if err := visit(r); err != nil {
			return err
		}
	}
	return c.err
}

// verifyOffsetRows is the scrub's check of the file itself.
func (v View) verifyOffsetRows(s *segment) error {
	c := s.files.offsetCursor()
	if c.count == 0 {
		return nil
	}
	// An open file would hide that it has been unlinked.
	name := s.files.name(suffixOffsets)
	v.log.dir.files.Forget(v.log.dir.fs, name)
	if err := c.each(func(offsetRow) error { return nil }); err != nil {
		return v.readError(s, 0, err)
	}
	if !c.damaged {
		return nil
	}
	return v.indexError(s, &CorruptionError{name, 0, errors.New("a row is missing, or does not match its checksum")})
}
