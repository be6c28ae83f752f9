package batch

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Rebuilder removes records from stored batches, for compaction. It preserves the offsets,
// sequences and epochs, including the batch's original last offset. It reuses its buffer and
// encoder between calls and is not safe for concurrent use. The zero value is ready to use.
type Rebuilder struct {
	records []byte
	encoder
}

// NoHorizon leaves a batch's delete horizon as it is.
const NoHorizon int64 = -1

// Rebuild appends to dst a filtered copy of a batch, given the batch's header and its decompressed
// records (MemoryRecords.buildRetainedRecordsInto). The copy contains record i only if keep[i] is
// true, and is compressed with the same codec.
//
// A horizon other than NoHorizon, in Unix milliseconds, is stored as the delete horizon in the base
// timestamp (KIP-534). The records' timestamps do not change. Errors: ErrInvalid if the records are
// malformed or none is kept; ErrTooLarge.
func (b *Rebuilder) Rebuild(dst []byte, h *Header, records []byte, keep []bool, horizon int64) ([]byte, error) {
	out := *h
	if horizon != NoHorizon {
		out.BaseTimestamp = horizon
		out.Attributes |= deleteHorizonBit
	}
	out.Count = 0
	newest := int64(math.MinInt64)
	b.records = b.records[:0]
	i := 0
	err := walkRaw(h, records, func(r *Record, raw []byte) {
		if !keep[i] {
			i++
			return
		}
		i++
		out.Count++
		newest = max(newest, r.Timestamp(h))
		if out.BaseTimestamp == h.BaseTimestamp {
			b.records = append(b.records, raw...)
			return
		}
		b.records = appendMoved(b.records, r, raw, h.BaseTimestamp-out.BaseTimestamp)
	})
	if err != nil {
		return dst, err
	}
	if out.Count == 0 {
		return dst, fmt.Errorf("%w: the batch has no records", ErrInvalid)
	}
	if !h.Attributes.LogAppendTime() {
		out.MaxTimestamp = newest
	}
	start := len(dst)
	dst = append(dst, make([]byte, HeaderSize)...)
	if dst, err = b.encode(dst, h.Attributes.Codec(), b.records); err != nil {
		return dst[:start], err
	}
	if len(dst)-start > math.MaxInt32 {
		return dst[:start], fmt.Errorf("%w: %d bytes", ErrTooLarge, len(dst)-start)
	}
	out.put(dst[start:])
	return dst, nil
}

// Recompress returns a new batch with the given header and decompressed records, and another codec.
func (b *Rebuilder) Recompress(h Header, records []byte, codec Codec) ([]byte, error) {
	out, err := b.encode(make([]byte, HeaderSize), codec, records)
	if err != nil {
		return nil, err
	}
	h.Attributes = h.Attributes&^Attributes(h.Attributes.Codec()) | Attributes(codec)
	h.put(out)
	return out, nil
}

// walkRaw calls f for each record of a stored batch, with both the parsed record and its encoded
// bytes.
func walkRaw(h *Header, records []byte, f func(r *Record, raw []byte)) error {
	var r Record
	for i := range int(h.Count) {
		n, err := ReadRecord(records, &r)
		if err != nil {
			return &RecordError{i, err}
		}
		f(&r, records[:n])
		records = records[n:]
	}
	return nil
}

// appendMoved appends a copy of an encoded record to dst, adding the given number of milliseconds
// to its timestamp delta.
func appendMoved(dst []byte, r *Record, raw []byte, by int64) []byte {
	_, n := binary.Varint(raw)       // the length
	_, m := binary.Varint(raw[n+1:]) // the timestamp delta, after the attributes byte
	rest, delta := raw[n+1+m:], r.TimestampDelta+by
	dst = binary.AppendVarint(dst, int64(1+sizeVarint(delta)+len(rest)))
	dst = append(dst, raw[n])
	dst = binary.AppendVarint(dst, delta)
	return append(dst, rest...)
}

// AppendEmpty appends to dst a batch with header h and no records. Compaction uses it to preserve a
// producer's last batch and a segment's last batch (DefaultRecordBatch.writeEmptyHeader).
func AppendEmpty(dst []byte, h *Header) []byte {
	out := *h
	out.Attributes &= logAppendTimeBit | transactionalBit | controlBit
	out.BaseTimestamp, out.Count = NoTimestamp, 0
	start := len(dst)
	dst = append(dst, make([]byte, HeaderSize)...)
	out.put(dst[start:])
	return dst
}

// put writes the header into the start of b, a complete batch whose records are already in place.
// It computes the length and the CRC from b.
func (h *Header) put(b []byte) {
	Stamp(b, h.BaseOffset, h.LeaderEpoch)
	binary.BigEndian.PutUint32(b[atLength:], uint32(len(b)-PrefixSize))
	b[atMagic] = Magic
	binary.BigEndian.PutUint16(b[atAttributes:], uint16(h.Attributes))
	binary.BigEndian.PutUint32(b[atLastDelta:], uint32(h.LastOffsetDelta))
	binary.BigEndian.PutUint64(b[atBaseTimestamp:], uint64(h.BaseTimestamp))
	binary.BigEndian.PutUint64(b[atMaxTimestamp:], uint64(h.MaxTimestamp))
	binary.BigEndian.PutUint64(b[atProducerID:], uint64(h.ProducerID))
	binary.BigEndian.PutUint16(b[atProducerEpoch:], uint16(h.ProducerEpoch))
	binary.BigEndian.PutUint32(b[atBaseSequence:], uint32(h.BaseSequence))
	binary.BigEndian.PutUint32(b[atCount:], uint32(h.Count))
	binary.BigEndian.PutUint32(b[atCRC:], Checksum(b))
}
