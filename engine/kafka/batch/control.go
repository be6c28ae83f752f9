package batch

import (
	"encoding/binary"
	"fmt"
)

// ControlType is the type of a control record.
type ControlType int16

// The control record types of transactions (org.apache.kafka.common.record.ControlRecordType).
// Kafka's metadata log has other types, whose numbers are passed through unchanged.
const (
	Abort  ControlType = 0
	Commit ControlType = 1
)

// Marker is the end of a transaction in one partition (EndTransactionMarker).
type Marker struct {
	Type             ControlType
	CoordinatorEpoch int32
}

// BuildMarker appends to dst a control batch with one record, which ends the transaction of
// producer opts.ProducerID. timestamp is in Unix milliseconds. Markers are never compressed.
func BuildMarker(dst []byte, opts Options, timestamp int64, m Marker) ([]byte, error) {
	opts.control, opts.Transactional, opts.Codec, opts.BaseSequence = true, true, None, NoSequence
	b := NewBuilder(opts)
	key := binary.BigEndian.AppendUint16(make([]byte, 2, 4), uint16(m.Type))
	value := binary.BigEndian.AppendUint32(make([]byte, 2, 6), uint32(m.CoordinatorEpoch))
	b.Append(timestamp, key, value)
	return b.Build(dst)
}

// ReadMarker reads the marker from a complete control batch. As in Kafka, later versions are read
// like version 0, because they only add fields. For a control type other than a marker, the
// coordinator epoch is -1. It returns ErrInvalid if b is not a control batch or its record is
// malformed.
func ReadMarker(h *Header, b []byte) (Marker, error) {
	if !h.Attributes.Control() || h.Attributes.Codec() != None || h.Count != 1 || len(b) < h.Size() {
		return Marker{}, fmt.Errorf("%w: not an uncompressed control batch with exactly one record", ErrInvalid)
	}
	var r Record
	if _, err := ReadRecord(b[HeaderSize:h.Size()], &r); err != nil {
		return Marker{}, fmt.Errorf("control record: %w", err)
	}
	if len(r.Key) < 4 || int16(binary.BigEndian.Uint16(r.Key)) < 0 {
		return Marker{}, fmt.Errorf("%w: malformed control record key (size %d)", ErrInvalid, len(r.Key))
	}
	m := Marker{Type: ControlType(binary.BigEndian.Uint16(r.Key[2:])), CoordinatorEpoch: -1}
	if m.Type != Abort && m.Type != Commit {
		return m, nil
	}
	if len(r.Value) < 6 || int16(binary.BigEndian.Uint16(r.Value)) < 0 {
		return Marker{}, fmt.Errorf("%w: malformed transaction marker value (size %d)", ErrInvalid, len(r.Value))
	}
	m.CoordinatorEpoch = int32(binary.BigEndian.Uint32(r.Value[2:]))
	return m, nil
}
