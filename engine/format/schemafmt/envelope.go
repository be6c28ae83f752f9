package schemafmt

import (
	"encoding/binary"
	"errors"
	"strconv"
)

// The record headers in which a serializer may name the schema, instead of in a prefix.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// ErrNoSchema means that a key or value does not name a schema.
var ErrNoSchema = errors.New("the data does not start with a schema ID")

// Ref names a schema by its GUID, or else by its ID.
type Ref struct {
	ID   int32  `json:"id,omitempty"`
	GUID string `json:"guid,omitempty"`
}

func (r Ref) String() string {
	if r.GUID != "" {
		return r.GUID
	}
	return strconv.Itoa(int(r.ID))
}

// Append appends the reference as it starts an envelope. It fails for a malformed GUID.
func (r Ref) Append(out []byte) ([]byte, error) {
	if r.GUID == "" {
		return binary.BigEndian.AppendUint32(append(out, 0), uint32(r.ID)), nil
	}
	guid, err := parseUUID(r.GUID)
	return append(append(out, 1), guid...), err
}

// Envelope is a key or value in Confluent's wire format:
//
//	| 0 | ID: 4 bytes, big-endian | message indexes | payload |
//	| 1 | GUID: 16 bytes          | message indexes | payload |
//
// Only Protobuf has message indexes: a count, then the path to the message, all as zigzag varints.
// Everything before the payload may instead be in KeyHeader or ValueHeader.
type Envelope struct {
	Ref
	InHeader bool
	rest     []byte // what follows the reference, in the header or in the data
	payload  []byte
}

// Open reads the envelope of a key or value. header is the value of the record's last KeyHeader or
// ValueHeader, or nil. The result borrows both. Binary data can look like an envelope by chance.
func Open(data, header []byte) (Envelope, error) {
	e, start := Envelope{InHeader: header != nil, payload: data}, data
	if e.InHeader {
		start = header
	}
	switch {
	case data == nil:
		return Envelope{}, ErrNoSchema
	case len(start) >= 5 && start[0] == 0 && int32(binary.BigEndian.Uint32(start[1:])) > 0:
		e.ID, e.rest = int32(binary.BigEndian.Uint32(start[1:])), start[5:]
	case len(start) >= 17 && start[0] == 1:
		e.GUID, e.rest = formatUUID(start[1:17]), start[17:]
	case e.InHeader:
		return Envelope{}, errors.New("the schema ID header has neither an ID nor a GUID")
	default:
		return Envelope{}, ErrNoSchema
	}
	if !e.InHeader {
		e.payload = e.rest
	}
	return e, nil
}

// Rename returns a copy of the header, if InHeader, or else of the data, that names another schema.
func (e Envelope) Rename(to Ref) ([]byte, error) {
	out, err := to.Append(make([]byte, 0, 17+len(e.rest)))
	return append(out, e.rest...), err
}
