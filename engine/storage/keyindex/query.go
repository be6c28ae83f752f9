package keyindex

import (
	"context"
	"encoding/binary"
	"errors"

	"cairn/engine/base/limits"
)

// Query selects records of one key. It travels in a ListOffsets request (wire.KeyQueryTag).
type Query struct {
	Key Key
	// From and Before limit the offsets to [From, Before).
	From, Before int64
	// AtMs excludes the records with a later timestamp.
	AtMs int64
	// Limit is the most offsets to return, from 1 to limits.KeyOffsetsMax.
	Limit int
	// Newest returns the newest records, in descending order. Otherwise the oldest come first.
	Newest bool
}

const queryBytes = 16 + 3*8 + 2 + 1

// Encode returns the value of the request's tagged field.
func (q Query) Encode() []byte {
	b := make([]byte, 16, queryBytes)
	q.Key.put(b)
	b = EncodeOffsets(b, []int64{q.From, q.Before, q.AtMs})
	b = append(binary.BigEndian.AppendUint16(b, uint16(q.Limit)), 0)
	if q.Newest {
		b[queryBytes-1] = 1
	}
	return b
}

// ErrQuery means that a query is malformed.
var ErrQuery = errors.New("invalid key index query")

// ParseQuery is the inverse of Query.Encode.
func ParseQuery(b []byte) (Query, error) {
	if len(b) != queryBytes || b[queryBytes-1] > 1 {
		return Query{}, ErrQuery
	}
	n := ParseOffsets(b[16:40])
	q := Query{readKey(b), n[0], n[1], n[2], int(binary.BigEndian.Uint16(b[40:])), b[queryBytes-1] == 1}
	if q.Limit < 1 || q.Limit > limits.KeyOffsetsMax {
		return Query{}, ErrQuery
	}
	return q, nil
}

// Respond is Find for an encoded query, and returns the encoded offsets. A request for several
// partitions may ask each for only one offset, which keeps the response small.
func (x *Index) Respond(ctx context.Context, query []byte, partitions int) ([]byte, error) {
	q, err := ParseQuery(query)
	if err != nil || partitions > 1 && q.Limit > 1 {
		return nil, ErrQuery
	}
	offsets, err := x.Find(ctx, q)
	return EncodeOffsets(nil, offsets), err
}

// EncodeOffsets appends the value of the response's tagged field.
func EncodeOffsets(b []byte, offsets []int64) []byte {
	for _, offset := range offsets {
		b = binary.BigEndian.AppendUint64(b, uint64(offset))
	}
	return b
}

// ParseOffsets is the inverse of EncodeOffsets.
func ParseOffsets(b []byte) (offsets []int64) {
	for ; len(b) >= 8; b = b[8:] {
		offsets = append(offsets, int64(binary.BigEndian.Uint64(b)))
	}
	return offsets
}
