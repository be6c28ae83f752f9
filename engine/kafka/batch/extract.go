package batch

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"math"
)

// Extraction describes the copy of one record in a batch of its own.
type Extraction struct {
	// Offset selects the record. The copy gets Timestamp, and Headers before its own headers.
	Offset, Timestamp int64
	Headers           []HeaderField
	// BytesMax limits the new batch.
	BytesMax int
}

// recordLayout has the sizes of a record's parts after its offset delta.
type recordLayout struct{ keyAndValueBytes, headerCount, headerBytes int64 }

// Extract copies a record of the complete batch b to a new batch with gzip, which a producer can send.
// It never holds the decompressed record, so that may have any size.
//
// Errors: ErrTruncated, ErrCodec, ErrInvalid, and ErrTooLarge if the result would exceed its limit.
func (s *Streamer) Extract(b []byte, x Extraction) ([]byte, error) {
	h, err := Parse(b)
	if err != nil {
		return nil, err
	}
	if len(b) < h.Size() {
		return nil, fmt.Errorf("%w: only %d of %d bytes", ErrTruncated, len(b), h.Size())
	}
	// The record's length comes first and depends on its header count, so this takes two passes.
	in, left := s.seek(&h, b, x.Offset)
	layout := in.layout(left)
	if in.err != nil {
		return nil, streamError(h.Attributes.Codec(), in.err)
	}
	out := &boundedBuffer{bytesMax: x.BytesMax}
	out.buffer.Write(make([]byte, HeaderSize))
	in, _ = s.seek(&h, b, x.Offset)
	if err := compressRecord(out, in, layout, x.Headers); err != nil {
		return nil, streamError(h.Attributes.Codec(), err)
	}
	header := Header{
		LeaderEpoch: NoLeaderEpoch, Attributes: Attributes(Gzip), BaseTimestamp: x.Timestamp, MaxTimestamp: x.Timestamp,
		ProducerID: NoProducerID, ProducerEpoch: NoProducerEpoch, BaseSequence: NoSequence, Count: 1,
	}
	header.put(out.buffer.Bytes())
	return out.buffer.Bytes(), nil
}

// seek returns a reader at the key of the record with an offset, and the rest of that record's size.
func (s *Streamer) seek(h *Header, b []byte, offset int64) (in *surveyor, left int64) {
	stored, in := b[HeaderSize:h.Size()], &surveyor{}
	if codec := h.Attributes.Codec(); codec == None {
		in.r = bufio.NewReader(bytes.NewReader(stored))
	} else {
		in.err = s.open(codec, stored)
		in.r = s.in
	}
	for i := int32(0); i < h.Count && in.err == nil; i++ {
		left = in.varint(nil)
		in.discard(&left, 1) // the attributes
		in.varint(&left)     // the timestamp delta
		if delta := in.varint(&left); h.BaseOffset+delta == offset {
			return in, left
		}
		in.discard(&left, left)
	}
	if in.err == nil {
		in.err = fmt.Errorf("%w: the batch has no record with offset %d", ErrInvalid, offset)
	}
	return in, 0
}

// layout reads a record from its key to its end, which is left bytes away.
func (s *surveyor) layout(left int64) (l recordLayout) {
	size := left
	for range 2 {
		length := s.varint(&left)
		s.discard(&left, max(length, 0))
	}
	l.keyAndValueBytes = size - left
	l.headerCount = s.varint(&left)
	l.headerBytes = left
	s.discard(&left, left)
	if s.err == nil && (l.headerCount < 0 || l.headerCount > l.headerBytes) {
		s.err = fmt.Errorf("%w: invalid header count %d", ErrInvalid, l.headerCount)
	}
	return l
}

// compressRecord writes the record at whose key the reader is, with further headers.
func compressRecord(out *boundedBuffer, in *surveyor, l recordLayout, headers []HeaderField) error {
	added := binary.AppendVarint(nil, l.headerCount+int64(len(headers)))
	for _, h := range headers {
		added = appendBytes(appendBytes(added, []byte(h.Key)), h.Value)
	}
	start := []byte{0, 0, 0} // the attributes, and the deltas of the timestamp and the offset
	length := int64(len(start)) + l.keyAndValueBytes + int64(len(added)) + l.headerBytes
	if length > math.MaxInt32 {
		return fmt.Errorf("%w: the record would have %d bytes", ErrTooLarge, length)
	}
	w := gzip.NewWriter(out)
	write := func(prefix []byte, n int64) {
		if in.err == nil {
			_, in.err = io.CopyN(w, io.MultiReader(bytes.NewReader(prefix), in.r), int64(len(prefix))+n)
		}
	}
	write(append(binary.AppendVarint(nil, length), start...), l.keyAndValueBytes)
	in.varint(nil) // the old header count
	write(added, l.headerBytes)
	// A broker may refuse a batch that compresses too well. Each flush adds an empty block.
	for in.err == nil && int64(out.buffer.Len()-HeaderSize)*SurveyRatio <= length+binary.MaxVarintLen32 {
		in.err = w.Flush()
	}
	if in.err != nil {
		return in.err
	}
	return w.Close()
}

// boundedBuffer is a writer that fails instead of exceeding a size.
type boundedBuffer struct {
	buffer   bytes.Buffer
	bytesMax int
}

func (b *boundedBuffer) Write(p []byte) (int, error) {
	if b.buffer.Len()+len(p) > b.bytesMax {
		return 0, fmt.Errorf("%w: the record compresses to more than %d bytes", ErrTooLarge, b.bytesMax)
	}
	return b.buffer.Write(p)
}
