package auditcheck

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"cairn/engine/kafka/batch"
)

// Record is what a leaf covers. A nil key or value is null.
type Record struct {
	Offset, Timestamp int64
	Key, Value        []byte
	Headers           []batch.HeaderField
	// Opaque is the hash of the stored batch, for a record that is too large or cannot be decoded. Only
	// Offset is then set.
	Opaque []byte
}

func opaque(offset int64, stored []byte) *Record {
	sum := sha256.Sum256(stored[batch.HeaderSize:])
	return &Record{Offset: offset, Opaque: sum[:]}
}

// appendLeaf appends the record's leaf.
func (r *Record) appendLeaf(b []byte) []byte {
	if r.Opaque != nil {
		return append(binary.BigEndian.AppendUint64(append(b, 2), uint64(r.Offset)), r.Opaque...)
	}
	field := func(data []byte, null bool) {
		length := uint32(len(data))
		if null {
			length = math.MaxUint32
		}
		b = append(binary.BigEndian.AppendUint32(b, length), data...)
	}
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(append(b, 1), uint64(r.Offset)), uint64(r.Timestamp))
	field(r.Key, r.Key == nil)
	field(r.Value, r.Value == nil)
	b = binary.BigEndian.AppendUint32(b, uint32(len(r.Headers)))
	for _, h := range r.Headers {
		field([]byte(h.Key), false)
		field(h.Value, h.Value == nil)
	}
	return b
}

// parseLeaf is the inverse of appendLeaf. The record refers to the leaf.
func parseLeaf(leaf []byte) (r *Record, ok bool) {
	ok = true
	take := func(n uint64) []byte {
		if ok = ok && n <= uint64(len(leaf)); !ok {
			return make([]byte, 8)
		}
		taken := leaf[:n:n]
		leaf = leaf[n:]
		return taken
	}
	field := func() []byte {
		if length := binary.BigEndian.Uint32(take(4)); length != math.MaxUint32 {
			return take(uint64(length))
		}
		return nil
	}
	kind := take(1)[0]
	r = &Record{Offset: int64(binary.BigEndian.Uint64(take(8)))}
	if kind == 2 {
		r.Opaque = take(sha256.Size)
		return r, ok && len(leaf) == 0
	}
	r.Timestamp = int64(binary.BigEndian.Uint64(take(8)))
	r.Key = field()
	r.Value = field()
	for n := binary.BigEndian.Uint32(take(4)); n > 0 && ok; n-- {
		key := field()
		r.Headers = append(r.Headers, batch.HeaderField{Key: string(key), Value: field()})
		ok = ok && key != nil
	}
	return r, ok && kind == 1 && len(leaf) == 0
}

// uncopy undoes what an uplink does to a record.
func (r *Record) uncopy(shift int64) {
	r.Offset += shift
	r.Headers = slices.DeleteFunc(r.Headers, func(h batch.HeaderField) bool {
		if h.Key != "cairn.timestamp" {
			return h.Key == "cairn.path"
		}
		original, err := strconv.ParseInt(string(h.Value), 10, 64)
		if err == nil {
			r.Timestamp = original
		}
		return err == nil
	})
}
