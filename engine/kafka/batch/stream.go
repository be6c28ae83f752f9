package batch

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Streamer reads the records of stored batches one at a time. Unlike an Opener, it holds only the
// current record and the decoder's window, however large a batch is when decompressed. It reuses
// its decoders between batches and is not safe for concurrent use. The zero value is ready to use.
type Streamer struct {
	src    bytes.Reader
	gzip   gzip.Reader
	lz4    *lz4.Reader
	zstd   *zstd.Decoder
	snappy snappyReader
	in     *bufio.Reader
	record []byte
	block  []byte // see openLZ4Block
}

// Walk calls f for each record of the complete batch b, whose header is h. The Record, with its key
// and value, is valid only during the call. An error from f ends the walk and is returned.
//
// A record of a compressed batch is not loaded if it is larger than recordBytesMax. Then f gets
// only its offset and timestamp, and its size as omitted. For all other records, omitted is 0.
//
// Errors: ErrTruncated, ErrCodec, ErrInvalid, and ErrTooLarge if the decoder would need more than
// 8 MiB.
func (s *Streamer) Walk(h *Header, b []byte, recordBytesMax int, f func(r *Record, omitted int) error) error {
	if len(b) < h.Size() {
		return fmt.Errorf("%w: only %d of %d bytes", ErrTruncated, len(b), h.Size())
	}
	stored, codec := b[HeaderSize:h.Size()], h.Attributes.Codec()
	if codec == None {
		return Walk(h, stored, func(r *Record) error { return f(r, 0) })
	}
	if codec == LZ4 {
		if records := s.openLZ4Block(stored, recordBytesMax); records != nil {
			return Walk(h, records, func(r *Record) error { return f(r, 0) })
		}
	}
	if err := s.open(codec, stored); err != nil {
		return streamError(codec, err)
	}
	var r Record
	for i := range int(h.Count) {
		omitted, err := s.next(&r, recordBytesMax)
		if err != nil {
			return streamError(codec, err)
		}
		if r.OffsetDelta < 0 || r.OffsetDelta > h.LastOffsetDelta {
			return &RecordError{i, fmt.Errorf("%w: offset delta %d is not between 0 and %d", ErrInvalid, r.OffsetDelta, h.LastOffsetDelta)}
		}
		if err := f(&r, omitted); err != nil {
			return err
		}
	}
	return nil
}

func (s *Streamer) open(codec Codec, compressed []byte) (err error) {
	s.src.Reset(compressed)
	var r io.Reader
	switch codec {
	case Gzip:
		r, err = &s.gzip, s.gzip.Reset(&s.src)
	case Snappy:
		s.snappy = snappyReader{compressed: compressed, out: s.snappy.out[:0]}
		r = &s.snappy
	case LZ4:
		if s.lz4 == nil {
			s.lz4 = lz4.NewReader(nil)
		}
		s.lz4.Reset(&s.src)
		r = s.lz4
	case Zstd:
		if s.zstd == nil {
			// With a concurrency of 1, the decoder starts no goroutine and need not be closed.
			s.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(zstdWindowMax))
			if err != nil {
				return err
			}
		}
		r, err = s.zstd, s.zstd.Reset(&s.src)
	default:
		return errors.New("unknown codec")
	}
	if s.in == nil {
		s.in = bufio.NewReaderSize(nil, 32<<10)
	}
	s.in.Reset(r)
	return err
}

// next reads the next record from the decoder. It returns the record's size if it was not loaded.
func (s *Streamer) next(r *Record, bytesMax int) (omitted int, err error) {
	length, err := binary.ReadVarint(s.in)
	if err != nil {
		return 0, err
	}
	if length < recordSizeMin-1 || length > math.MaxInt32 {
		return 0, fmt.Errorf("%w: invalid record length %d", ErrInvalid, length)
	}
	if length > int64(bytesMax) {
		skip, left := surveyor{r: s.in}, length
		skip.discard(&left, 1) // the attributes
		*r = Record{TimestampDelta: skip.varint(&left)}
		r.OffsetDelta = int32(min(max(skip.varint(&left), -1), math.MaxInt32))
		skip.discard(&left, left)
		return int(length), skip.err
	}
	if need := binary.MaxVarintLen32 + int(length); cap(s.record) < need {
		s.record = make([]byte, 0, need+need/8)
	}
	prefix := binary.AppendVarint(s.record[:0], length)
	whole := prefix[:len(prefix)+int(length)]
	if _, err := io.ReadFull(s.in, whole[len(prefix):]); err != nil {
		return 0, err
	}
	_, err = ReadRecord(whole, r)
	return 0, err
}

// streamError wraps an error of a decoder in one of the package's errors.
func streamError(codec Codec, err error) error {
	switch {
	case errors.Is(err, ErrInvalid), errors.Is(err, ErrTooLarge):
		return err
	case zstdTooLarge(err):
		return fmt.Errorf("%w: %w", ErrTooLarge, err)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: the data ends before the last record", ErrInvalid)
	}
	return fmt.Errorf("%w: %v: %w", ErrCodec, codec, err)
}
