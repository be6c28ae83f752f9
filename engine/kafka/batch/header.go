package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
)

// Layout of a batch, all integers big-endian (org.apache.kafka.common.record.DefaultRecordBatch):
//
//	 0  base offset            int64   stamped by the leader, outside the CRC
//	 8  length                 int32   bytes after this field
//	12  partition leader epoch int32   stamped by the leader, outside the CRC
//	16  magic                  int8    2
//	17  crc                    uint32  CRC-32C of everything from attributes on
//	21  attributes             int16
//	23  last offset delta      int32
//	27  base timestamp         int64   with bit 6 of the attributes: when compaction may drop tombstones (KIP-534)
//	35  max timestamp          int64
//	43  producer id            int64
//	51  producer epoch         int16
//	53  base sequence          int32
//	57  record count           int32
//	61  records, compressed as a whole when the attributes name a codec
const (
	// HeaderSize is the length in bytes of a batch with no records.
	HeaderSize = 61
	// PrefixSize is the size of the base offset and length fields, which the length field does not
	// count.
	PrefixSize = 12
	// Magic is the only supported format version. KIP-896 removed the older versions.
	Magic = 2

	atLength        = 8
	atLeaderEpoch   = 12
	atMagic         = 16
	atCRC           = 17
	atAttributes    = 21
	atLastDelta     = 23
	atBaseTimestamp = 27
	atMaxTimestamp  = 35
	atProducerID    = 43
	atProducerEpoch = 51
	atBaseSequence  = 53
	atCount         = 57

	lengthMin = HeaderSize - PrefixSize
)

// Values that mean "none" in a header.
const (
	NoTimestamp     = -1
	NoProducerID    = -1
	NoProducerEpoch = -1
	NoSequence      = -1
	NoLeaderEpoch   = -1
)

// Errors that callers tell apart with errors.Is. The server maps them to protocol codes.
var (
	// ErrTruncated means that the data ends in the middle of a batch. At the end of fetched or
	// produced data, this does not indicate corruption.
	ErrTruncated = errors.New("batch is truncated")
	// ErrMagic means a format other than v2 (Kafka: UNSUPPORTED_FOR_MESSAGE_FORMAT, or corrupt
	// data).
	ErrMagic = errors.New("unsupported batch format")
	// ErrCorrupt means that a length, the CRC or a field contradicts the rest (Kafka:
	// CORRUPT_MESSAGE).
	ErrCorrupt = errors.New("corrupt batch")
	// ErrInvalid means that the batch is intact but breaks a rule for records (Kafka:
	// INVALID_RECORD).
	ErrInvalid = errors.New("invalid record")
	// ErrTooLarge means that a batch's size, compressed or decompressed, exceeds the caller's
	// limit.
	ErrTooLarge = errors.New("batch too large")
	// ErrCodec means an unknown codec, or compressed bytes that the codec cannot read.
	ErrCodec = errors.New("cannot read compressed batch")
)

// Attributes are the flags of a batch.
type Attributes int16

// Bits of Attributes.
const (
	codecMask        Attributes = 0x07
	logAppendTimeBit Attributes = 0x08
	transactionalBit Attributes = 0x10
	controlBit       Attributes = 0x20
	deleteHorizonBit Attributes = 0x40
)

// Codec is the compression of the records.
func (a Attributes) Codec() Codec { return Codec(a & codecMask) }

// LogAppendTime reports whether the broker, not the producer, set the timestamps (KIP-32).
func (a Attributes) LogAppendTime() bool { return a&logAppendTimeBit != 0 }

// Transactional reports whether the batch is part of a transaction (KIP-98).
func (a Attributes) Transactional() bool { return a&transactionalBit != 0 }

// Control reports whether the batch holds a control record, such as the end of a transaction.
func (a Attributes) Control() bool { return a&controlBit != 0 }

// DeleteHorizon reports whether the base timestamp is the time from which compaction may drop
// tombstones (KIP-534).
func (a Attributes) DeleteHorizon() bool { return a&deleteHorizonBit != 0 }

// Header is a parsed copy of the first 61 bytes of a batch.
type Header struct {
	BaseOffset      int64
	Length          int32 // bytes after the length field
	LeaderEpoch     int32
	CRC             uint32
	Attributes      Attributes
	LastOffsetDelta int32
	BaseTimestamp   int64 // milliseconds since 1970
	MaxTimestamp    int64 // milliseconds since 1970; a producer may set it incorrectly
	ProducerID      int64
	ProducerEpoch   int16
	BaseSequence    int32
	Count           int32 // number of records; LastOffsetDelta+1, or fewer after compaction
}

// Size is the length in bytes of the whole batch.
func (h *Header) Size() int { return PrefixSize + int(h.Length) }

// LastOffset is the offset of the last record that the batch had when it was appended.
func (h *Header) LastOffset() int64 { return h.BaseOffset + int64(h.LastOffsetDelta) }

// NextOffset is the offset after the batch.
func (h *Header) NextOffset() int64 { return h.LastOffset() + 1 }

// LastSequence returns the sequence number of the batch's last record, or NoSequence. Sequence
// numbers wrap from the greatest int32 to 0.
func (h *Header) LastSequence() int32 {
	if h.BaseSequence == NoSequence {
		return NoSequence
	}
	return AddSequence(h.BaseSequence, h.LastOffsetDelta)
}

// HasProducerID reports whether an idempotent or transactional producer made the batch.
func (h *Header) HasProducerID() bool { return h.ProducerID > NoProducerID }

// AddSequence moves a sequence number forward by n and wraps from the greatest int32 to 0
// (DefaultRecordBatch.incrementSequence).
func AddSequence(sequence, n int32) int32 {
	if sequence > math.MaxInt32-n {
		return n - (math.MaxInt32 - sequence) - 1
	}
	return sequence + n
}

// Parse reads and validates the header at the start of b, which need not hold the rest of the
// batch. It returns ErrTruncated for fewer than HeaderSize bytes, ErrMagic for another format, and
// ErrCorrupt for impossible lengths and counts. It checks neither the CRC nor the records. It
// allows any base offset, because the broker overwrites the producer's value.
func Parse(b []byte) (Header, error) {
	var h Header
	if len(b) < HeaderSize {
		return h, fmt.Errorf("%w: only %d of %d header bytes", ErrTruncated, len(b), HeaderSize)
	}
	b = b[:HeaderSize]
	if b[atMagic] != Magic {
		return h, fmt.Errorf("%w: magic byte %d, want 2", ErrMagic, int8(b[atMagic]))
	}
	h = Header{
		BaseOffset:      int64(binary.BigEndian.Uint64(b)),
		Length:          int32(binary.BigEndian.Uint32(b[atLength:])),
		LeaderEpoch:     int32(binary.BigEndian.Uint32(b[atLeaderEpoch:])),
		CRC:             binary.BigEndian.Uint32(b[atCRC:]),
		Attributes:      Attributes(binary.BigEndian.Uint16(b[atAttributes:])),
		LastOffsetDelta: int32(binary.BigEndian.Uint32(b[atLastDelta:])),
		BaseTimestamp:   int64(binary.BigEndian.Uint64(b[atBaseTimestamp:])),
		MaxTimestamp:    int64(binary.BigEndian.Uint64(b[atMaxTimestamp:])),
		ProducerID:      int64(binary.BigEndian.Uint64(b[atProducerID:])),
		ProducerEpoch:   int16(binary.BigEndian.Uint16(b[atProducerEpoch:])),
		BaseSequence:    int32(binary.BigEndian.Uint32(b[atBaseSequence:])),
		Count:           int32(binary.BigEndian.Uint32(b[atCount:])),
	}
	return h, h.check()
}

func (h *Header) check() error {
	switch {
	case h.Length < lengthMin || h.Length > math.MaxInt32-PrefixSize:
		return fmt.Errorf("%w: invalid batch length %d", ErrCorrupt, h.Length)
	case h.LastOffsetDelta < 0:
		return fmt.Errorf("%w: negative last offset delta %d", ErrCorrupt, h.LastOffsetDelta)
	case h.BaseOffset > math.MaxInt64-int64(h.LastOffsetDelta)-1:
		return fmt.Errorf("%w: base offset %d plus last offset delta %d overflows", ErrCorrupt, h.BaseOffset, h.LastOffsetDelta)
	case h.Count < 0 || int64(h.Count) > int64(h.LastOffsetDelta)+1:
		return fmt.Errorf("%w: record count %d does not match last offset delta %d", ErrCorrupt, h.Count, h.LastOffsetDelta)
	case !h.Attributes.Codec().Known():
		return fmt.Errorf("%w: unknown codec %d", ErrCodec, h.Attributes.Codec())
	}
	return nil
}

// CheckProduced validates the header of a batch from a client (LogValidator.validateBatch). The
// batch must have at least one record and no offset gaps, and be at most sizeMax bytes. It must not
// be a control batch or have a delete horizon. A producer id requires a sequence, and a
// transactional batch requires a producer id. It returns ErrTooLarge or ErrInvalid.
func (h *Header) CheckProduced(sizeMax int) error {
	switch {
	case h.Size() > sizeMax:
		return fmt.Errorf("%w: the batch has %d bytes, the limit is %d", ErrTooLarge, h.Size(), sizeMax)
	case h.Count == 0:
		return fmt.Errorf("%w: the batch has no records", ErrInvalid)
	case int64(h.Count) != int64(h.LastOffsetDelta)+1:
		return fmt.Errorf("%w: record count %d does not match last offset delta %d", ErrInvalid, h.Count, h.LastOffsetDelta)
	case h.Attributes.Control():
		return fmt.Errorf("%w: clients may not produce control batches", ErrInvalid)
	case h.Attributes.DeleteHorizon():
		return fmt.Errorf("%w: clients may not set a delete horizon", ErrInvalid)
	case h.HasProducerID() && h.BaseSequence < 0:
		return fmt.Errorf("%w: negative sequence %d from producer %d", ErrInvalid, h.BaseSequence, h.ProducerID)
	case h.Attributes.Transactional() && !h.HasProducerID():
		return fmt.Errorf("%w: transactional batch without producer id", ErrInvalid)
	}
	return nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum computes the CRC-32C of one whole batch.
func Checksum(b []byte) uint32 { return crc32.Checksum(b[atAttributes:], castagnoli) }

// ChecksumStart is the position in a batch at which the range covered by the CRC starts.
const ChecksumStart = atAttributes

// UpdateChecksum adds p to a running CRC-32C, for a batch that is read in chunks. Start with 0, at
// position ChecksumStart of the batch.
func UpdateChecksum(crc uint32, p []byte) uint32 { return crc32.Update(crc, castagnoli, p) }

// VerifyCRC checks the CRC of one batch. b must hold exactly Header.Size() bytes. It returns
// ErrCorrupt for a mismatch, or ErrTruncated if b is shorter than a header.
func VerifyCRC(b []byte) error {
	if len(b) < HeaderSize {
		return fmt.Errorf("%w: only %d of %d header bytes", ErrTruncated, len(b), HeaderSize)
	}
	if want, got := binary.BigEndian.Uint32(b[atCRC:]), Checksum(b); want != got {
		return fmt.Errorf("%w: stored CRC %08x, computed %08x", ErrCorrupt, want, got)
	}
	return nil
}

// Stamp sets base offset and partition leader epoch in place. Both lie outside the CRC, so a batch
// stays valid. b holds at least a header.
func Stamp(b []byte, baseOffset int64, leaderEpoch int32) {
	_ = b[HeaderSize-1]
	binary.BigEndian.PutUint64(b, uint64(baseOffset))
	binary.BigEndian.PutUint32(b[atLeaderEpoch:], uint32(leaderEpoch))
}

// StampLogAppendTime sets the timestamp of every record in the batch b, for
// message.timestamp.type=LogAppendTime. It sets the attribute bit and the max timestamp (Unix
// milliseconds), and recomputes the CRC. The records are not modified, because readers use the max
// timestamp for all of them.
func StampLogAppendTime(b []byte, timestamp int64) {
	_ = b[HeaderSize-1]
	a := Attributes(binary.BigEndian.Uint16(b[atAttributes:])) | logAppendTimeBit
	binary.BigEndian.PutUint16(b[atAttributes:], uint16(a))
	binary.BigEndian.PutUint64(b[atMaxTimestamp:], uint64(timestamp))
	binary.BigEndian.PutUint32(b[atCRC:], Checksum(b))
}

// StampMaxTimestamp sets the max timestamp (Unix milliseconds) of the batch b, clears the
// LogAppendTime bit so that the records keep their own timestamps, and recomputes the CRC
// (DefaultRecordBatch.setMaxTimestamp).
func StampMaxTimestamp(b []byte, timestamp int64) {
	_ = b[HeaderSize-1]
	a := Attributes(binary.BigEndian.Uint16(b[atAttributes:])) &^ logAppendTimeBit
	binary.BigEndian.PutUint16(b[atAttributes:], uint16(a))
	binary.BigEndian.PutUint64(b[atMaxTimestamp:], uint64(timestamp))
	binary.BigEndian.PutUint32(b[atCRC:], Checksum(b))
}

// OwnTimestamps returns a copy of the header with the LogAppendTime bit cleared, so that
// Record.Timestamp returns each record's own timestamp.
func (h *Header) OwnTimestamps() Header {
	own := *h
	own.Attributes &^= logAppendTimeBit
	return own
}
