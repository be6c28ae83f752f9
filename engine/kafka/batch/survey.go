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

// SurveyRatio is a compression ratio that brokers of every release accept, whatever the batch's size.
// Real records rarely compress better.
const SurveyRatio = 100

// Survey validates the records of a compressed, produced batch like CheckRecords, but streams them
// instead of holding them in memory. It is for batches that are too large for an Opener. It decompresses
// at most bytesMax bytes. Errors: ErrTooLarge, ErrCodec, ErrInvalid.
func Survey(h *Header, b []byte, bytesMax int64) (Summary, error) {
	sum := Summary{MaxTimestamp: math.MinInt64, MinTimestamp: math.MaxInt64, FirstNullKey: -1}
	compressed := b[HeaderSize:h.Size()]
	decompressed, closer, err := decompress(h.Attributes.Codec(), compressed)
	if err != nil {
		return sum, fmt.Errorf("%w: %v: %w", ErrCodec, h.Attributes.Codec(), err)
	}
	defer closer()
	bounded := &io.LimitedReader{R: decompressed, N: bytesMax + 1}
	s := surveyor{r: bufio.NewReaderSize(bounded, 64<<10), bytesMax: bytesMax}
	for i := range int(h.Count) {
		r := s.record()
		if s.err == nil && int(r.OffsetDelta) != i {
			s.err = fmt.Errorf("%w: offset delta %d is not consecutive", ErrInvalid, r.OffsetDelta)
		}
		if s.err != nil {
			return sum, s.explain(h, bounded, i)
		}
		sum.add(i, &r, h)
	}
	if _, s.err = s.r.ReadByte(); s.err != io.EOF || bounded.N <= 0 {
		return sum, s.explain(h, bounded, int(h.Count))
	}
	return sum, nil
}

// decompress returns a reader for data compressed with codec. closer releases the decoder's memory.
func decompress(codec Codec, compressed []byte) (r io.Reader, closer func(), err error) {
	src := bytes.NewReader(compressed)
	switch codec {
	case Gzip:
		r, err = gzip.NewReader(src)
	case Snappy:
		r = &snappyReader{compressed: compressed}
	case LZ4:
		r = lz4.NewReader(src)
	case Zstd:
		d, err := zstd.NewReader(limitZstdWindow(compressed), zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(zstdWindowMax))
		if err != nil {
			return nil, nil, err
		}
		return d, d.Close, nil
	default:
		err = errors.New("not compressed")
	}
	return r, func() {}, err
}

// limitZstdWindow returns a zstd frame that declares a window of at most zstdWindowMax (RFC 8878,
// 3.1.1.1.2). Streaming encoders declare up to 128 MiB at the highest levels, however small the batch.
// A frame that does refer to data beyond the smaller window fails to decode.
func limitZstdWindow(frame []byte) io.Reader {
	const (
		magic, singleSegment = "\x28\xb5\x2f\xfd", 0x20
		// The window descriptors of zstdWindowMax, and of the largest window that libzstd decodes by default.
		limited, largest = (23 - 10) << 3, (27 - 10) << 3
	)
	if len(frame) < 6 || string(frame[:4]) != magic || frame[4]&singleSegment != 0 || frame[5] <= limited || frame[5] > largest {
		return bytes.NewReader(frame)
	}
	return io.MultiReader(bytes.NewReader(append(frame[:5:5], limited)), bytes.NewReader(frame[6:]))
}

// surveyor reads records from a stream and discards their contents. It stops at the first error.
type surveyor struct {
	r        *bufio.Reader
	bytesMax int64 // only for messages
	err      error
}

// explain classifies s.err as malformed records, a codec failure, or an exceeded size limit.
func (s *surveyor) explain(h *Header, bounded *io.LimitedReader, record int) error {
	switch {
	case bounded.N <= 0:
		return fmt.Errorf("%w: decompresses to more than %d bytes", ErrTooLarge, s.bytesMax)
	case errors.Is(s.err, ErrTooLarge):
		return s.err
	case zstdTooLarge(s.err):
		return fmt.Errorf("%w: %w", ErrTooLarge, s.err)
	case errors.Is(s.err, ErrInvalid):
		return &RecordError{record, s.err}
	case s.err == nil || errors.Is(s.err, io.EOF) || errors.Is(s.err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: record count %d does not match the batch's data", ErrInvalid, h.Count)
	}
	return fmt.Errorf("%w: %v: %w", ErrCodec, h.Attributes.Codec(), s.err)
}

// record reads the next record and discards its contents. The result's Key is nil for a null key,
// and empty otherwise.
func (s *surveyor) record() (r Record) {
	left := s.varint(nil)
	if s.err == nil && left < recordSizeMin-1 {
		s.err = fmt.Errorf("%w: invalid record length %d", ErrInvalid, left)
	}
	s.discard(&left, 1) // the attributes
	r.TimestampDelta = s.varint(&left)
	delta := s.varint(&left)
	if s.err == nil && (delta < 0 || delta > math.MaxInt32) {
		s.err = fmt.Errorf("%w: invalid offset delta %d", ErrInvalid, delta)
	}
	r.OffsetDelta = int32(delta)
	if s.field(&left) {
		r.Key = []byte{}
	}
	s.field(&left) // the value
	s.headers(&left)
	if s.err == nil && left != 0 {
		s.err = fmt.Errorf("%w: the record's length differs from its fields' by %d", ErrInvalid, left)
	}
	return r
}

func (s *surveyor) headers(left *int64) {
	count := s.varint(left)
	if s.err == nil && (count < 0 || count > *left/2) {
		s.err = fmt.Errorf("%w: invalid header count %d", ErrInvalid, count)
	}
	for ; count > 0 && s.err == nil; count-- {
		if !s.field(left) && s.err == nil {
			s.err = fmt.Errorf("%w: null header key", ErrInvalid)
		}
		s.field(left)
	}
}

// field discards a field that has a length prefix. It returns false if the field is null.
func (s *surveyor) field(left *int64) bool {
	n := s.varint(left)
	if n == -1 {
		return false
	}
	s.discard(left, n)
	return true
}

func (s *surveyor) varint(left *int64) int64 {
	if s.err != nil {
		return 0
	}
	v, err := binary.ReadVarint(s.r)
	if err != nil {
		s.err = err
		return 0
	}
	if left != nil {
		*left -= int64(len(binary.AppendVarint(make([]byte, 0, binary.MaxVarintLen64), v)))
	}
	return v
}

func (s *surveyor) discard(left *int64, n int64) {
	if s.err != nil {
		return
	}
	if n < 0 || n > *left || n > math.MaxInt32 {
		s.err = fmt.Errorf("%w: field size %d does not fit the record's remaining size %d", ErrInvalid, n, *left)
		return
	}
	*left -= n
	_, s.err = s.r.Discard(int(n))
}
