package seglog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// chunkSize is the read size for look-ups, about one index interval. scanSize is the read size for
// long scans.
const (
	chunkSize = 4 << 10
	scanSize  = 64 << 10
)

// batchReader walks the batches of a range of a log file by their headers. It reads in chunks, and
// skips the records of a batch that is longer than a chunk.
type batchReader struct {
	f        vfs.File
	pos, end int64 // position of the current batch, and end of the range
	size     int64 // size of the current batch
	h        batch.Header
	buf      []byte
	bufAt    int64 // position of buf[0] in the file
	bufLen   int
}

func newBatchReader(f vfs.File, pos, end int64, buf []byte) batchReader {
	return batchReader{f: f, pos: pos, end: end, buf: buf}
}

// errDamaged marks errors in the data, as opposed to I/O errors.
var errDamaged = errors.New("damaged")

// next advances to the next batch. It returns false at the end of the range. An error that wraps
// errDamaged means that the bytes at pos are not a complete batch.
func (r *batchReader) next() (bool, error) {
	r.pos += r.size
	r.size = 0
	if r.pos >= r.end {
		return false, nil
	}
	if r.end-r.pos < batch.HeaderSize {
		return false, fmt.Errorf("%w: remaining size %d is too small for a batch header", errDamaged, r.end-r.pos)
	}
	b, err := r.bytes(batch.HeaderSize)
	if err != nil {
		return false, err
	}
	r.h, err = batch.Parse(b)
	if err != nil {
		return false, fmt.Errorf("%w: %w", errDamaged, err)
	}
	if int64(r.h.Size()) > r.end-r.pos {
		return false, fmt.Errorf("%w: the batch has %d bytes, but only %d remain", errDamaged, r.h.Size(), r.end-r.pos)
	}
	r.size = int64(r.h.Size())
	return true, nil
}

// mayAbort reports whether the current batch is an abort marker, or a damaged marker.
func (r *batchReader) mayAbort() bool {
	if !r.h.Attributes.Control() || r.h.Count == 0 {
		return false
	}
	b, err := r.bytes(int(min(r.size, int64(len(r.buf)))))
	if err != nil {
		return true
	}
	marker, err := batch.ReadMarker(&r.h, b)
	return err != nil || marker.Type == batch.Abort || batch.VerifyCRC(b) != nil
}

// nextBaseOffset returns the unverified base offset of the batch after the current one. It does not
// change the buffer.
func (r *batchReader) nextBaseOffset() (offset int64, ok bool) {
	const size = 8
	position := r.pos + r.size
	if at := position - r.bufAt; at >= 0 && at+size <= int64(r.bufLen) {
		return int64(binary.BigEndian.Uint64(r.buf[at:])), true
	}
	var b [size]byte
	if position+size > r.end || readFull(r.f, b[:], position) != nil {
		return 0, false
	}
	return int64(binary.BigEndian.Uint64(b[:])), true
}

// bytes returns the n bytes at r.pos, and reads the file only if they are not buffered. n must not
// exceed the buffer's length.
func (r *batchReader) bytes(n int) ([]byte, error) {
	at := r.pos - r.bufAt
	if at >= 0 && at+int64(n) <= int64(r.bufLen) {
		return r.buf[at : at+int64(n)], nil
	}
	want := int(min(int64(len(r.buf)), r.end-r.pos))
	got, err := r.f.ReadAt(r.buf[:want], r.pos)
	r.bufAt, r.bufLen = r.pos, got
	if got >= n {
		return r.buf[:n], nil
	}
	if err == nil || err == io.EOF {
		return nil, fmt.Errorf("%w: file ends at %d", errDamaged, r.pos+int64(got))
	}
	return nil, err
}

// verify checks the current batch's CRC. It reads the batch in chunks, so that a corrupt length
// cannot cause a large allocation.
func (r *batchReader) verify() error {
	pos, size := r.pos, r.size
	crc := uint32(0)
	end := pos + size
	// Reading the chunks advances r.pos, so restore it afterwards.
	defer func() { r.pos = pos }()
	for r.pos = pos + batch.ChecksumStart; r.pos < end; {
		b, err := r.piece(end)
		if err != nil {
			return err
		}
		crc = batch.UpdateChecksum(crc, b)
		r.pos += int64(len(b))
	}
	if crc != r.h.CRC {
		return fmt.Errorf("%w: stored CRC %08x, computed %08x", errDamaged, r.h.CRC, crc)
	}
	return nil
}

// piece returns the buffered bytes from r.pos up to at most the position end. It refills the buffer
// if r.pos is outside it.
func (r *batchReader) piece(end int64) ([]byte, error) {
	at := r.pos - r.bufAt
	if at < 0 || at >= int64(r.bufLen) {
		if _, err := r.bytes(1); err != nil {
			return nil, err
		}
		at = 0
	}
	return r.buf[at : at+min(int64(r.bufLen)-at, end-r.pos)], nil
}

// whole reads the entire current batch into dst, growing dst if needed. The allocation is bounded
// by the file's size.
func (r *batchReader) whole(dst []byte) ([]byte, error) {
	if int64(cap(dst)) < r.size {
		dst = make([]byte, r.size)
	}
	dst = dst[:r.size]
	if err := readFull(r.f, dst, r.pos); err != nil {
		if errors.Is(err, io.ErrUnexpectedEOF) {
			err = fmt.Errorf("%w: %w", errDamaged, err)
		}
		return nil, err
	}
	return dst, nil
}
