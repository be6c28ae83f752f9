package records

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"unicode/utf8"
)

// Record is a record of a topic. A nil key or value is null, which is distinct from empty.
type Record struct {
	Partition  int32
	Offset     int64
	Timestamp  int64 // milliseconds since the epoch
	Key, Value []byte
	Headers    []Header
	// Size is the size in bytes of the key, the value and the headers, before any truncation.
	Size int
	// Truncated is set if a key, value or header was cut short.
	Truncated bool
	// Unreadable says why the contents are missing, if they are. For a batch that cannot be decoded,
	// one such Record at the batch's last offset stands for its remaining records.
	Unreadable string
	// Batch is the stored batch of an unreadable record. A copy of the Record does not have it.
	Batch []byte
	// Decoded is nil unless the topic has Schemas, and the key or the value names a schema.
	Decoded *Decoded
}

// Header is a header of a record.
type Header struct {
	Key   string
	Value []byte
}

// headerOverhead and recordOverhead approximate the memory of a header and of a record, apart from
// their contents.
const (
	headerOverhead = 48
	recordOverhead = 128
)

// memory returns the approximate memory that the record takes, in bytes.
func (r *Record) memory() int {
	n := recordOverhead + len(r.Key) + len(r.Value)
	if d := r.Decoded; d != nil {
		n += recordOverhead + len(d.storedKey) + len(d.storedValue)
	}
	for _, h := range r.Headers {
		n += headerOverhead + len(h.Key) + len(h.Value)
	}
	return n
}

// LastHeader returns the value of the last header with the given key, or nil.
func (r *Record) LastHeader(key string) []byte {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == key {
			return h.Value
		}
	}
	return nil
}

// clone returns a copy that shares no memory with the fetch response. If bytesMax is positive, the
// key, the value and each header's value are truncated to that size.
func (r *Record) clone(bytesMax int) Record {
	limit := cmp.Or(bytesMax, math.MaxInt)
	size := min(len(r.Key), limit) + min(len(r.Value), limit)
	for _, h := range r.Headers {
		size += min(len(h.Value), limit)
	}
	arena := make([]byte, 0, size)
	return r.cloneInto(&arena, bytesMax)
}

// cloneInto is like clone, but appends the contents to an arena, which must not be nil.
func (r *Record) cloneInto(arena *[]byte, bytesMax int) Record {
	c := *r
	cut := func(b []byte) []byte {
		if b == nil {
			return nil
		}
		if bytesMax > 0 && len(b) > bytesMax {
			b, c.Truncated = truncate(b, bytesMax), true
		}
		*arena = append(*arena, b...)
		return slices.Clip((*arena)[len(*arena)-len(b):])
	}
	c.Key, c.Value, c.Headers, c.Batch = cut(r.Key), cut(r.Value), slices.Grow([]Header(nil), len(r.Headers)), nil
	if d := r.Decoded; d != nil {
		c.Decoded = &Decoded{Key: d.Key, Value: d.Value}
		if bytesMax == 0 {
			c.Decoded.storedKey, c.Decoded.storedValue = bytes.Clone(d.storedKey), bytes.Clone(d.storedValue)
		}
	}
	for _, h := range r.Headers {
		c.Headers = append(c.Headers, Header{h.Key, cut(h.Value)})
	}
	return c
}

// truncate shortens b, which is longer than n bytes, without splitting a UTF-8 sequence.
func truncate(b []byte, n int) []byte {
	for end := n; end >= 0 && end > n-utf8.UTFMax; end-- {
		if utf8.RuneStart(b[end]) {
			return b[:end]
		}
	}
	return b[:n]
}
