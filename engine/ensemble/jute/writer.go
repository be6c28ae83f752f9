package jute

import (
	"encoding/binary"
	"math"
)

// AppendInt32 appends an int.
func AppendInt32(dst []byte, v int32) []byte { return binary.BigEndian.AppendUint32(dst, uint32(v)) }

// AppendInt64 appends a long.
func AppendInt64(dst []byte, v int64) []byte { return binary.BigEndian.AppendUint64(dst, uint64(v)) }

// AppendBool appends a boolean.
func AppendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// AppendBuffer appends a buffer. nil is encoded as null, and an empty slice as an empty buffer.
func AppendBuffer(dst, v []byte) []byte {
	if v == nil {
		return AppendInt32(dst, -1)
	}
	return append(AppendInt32(dst, length(len(v))), v...)
}

// AppendString appends a ustring.
func AppendString(dst []byte, v string) []byte {
	return append(AppendInt32(dst, length(len(v))), v...)
}

// AppendStrings appends a vector of ustring; nil is the null vector.
func AppendStrings(dst []byte, v []string) []byte {
	if v == nil {
		return AppendInt32(dst, -1)
	}
	dst = AppendInt32(dst, length(len(v)))
	for _, s := range v {
		dst = AppendString(dst, s)
	}
	return dst
}

// AppendFrame appends a 4-byte placeholder for a packet's length, which EndFrame fills in. It
// returns the placeholder's position.
func AppendFrame(dst []byte) (out []byte, start int) {
	return append(dst, 0, 0, 0, 0), len(dst)
}

// EndFrame fills in the length of a packet. The argument start is the position that AppendFrame
// returned.
func EndFrame(dst []byte, start int) {
	binary.BigEndian.PutUint32(dst[start:], uint32(length(len(dst)-start-4)))
}

// length converts n to a length field. Frames and znodes are limited to far less than 2 GiB, so an
// overflow is a bug. It panics rather than send a negative length.
func length(n int) int32 {
	if n > math.MaxInt32 {
		panic("jute: more than 2 GiB in one record")
	}
	return int32(n)
}
