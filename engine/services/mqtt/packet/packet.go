// Package packet reads and writes the control packets of MQTT 3.1, 3.1.1 and 5. Its parsers accept
// only what a client may send to a server, unless they say otherwise. Section numbers refer to the
// OASIS standard of MQTT 5.
//
//	+-----------+------------+------------------------------+------+
//	| type (4b) | flags (4b) | remaining length (1-4 bytes) | body |
//	+-----------+------------+------------------------------+------+
//
// The package is pure. Byte slices in a parsed packet borrow the input; strings are copies. Every
// error of a parser is a Reason.
package packet

import "encoding/binary"

// Version is a protocol level.
type Version = byte

// The versions.
const (
	V31  Version = 3
	V311 Version = 4
	V5   Version = 5
)

// Type is the type of a control packet.
type Type byte

// The types.
const (
	CONNECT Type = iota + 1
	CONNACK
	PUBLISH
	PUBACK
	PUBREC
	PUBREL
	PUBCOMP
	SUBSCRIBE
	SUBACK
	UNSUBSCRIBE
	UNSUBACK
	PINGREQ
	PINGRESP
	DISCONNECT
	AUTH
)

// flags returns the fixed flags of any type but PUBLISH.
func (t Type) flags() byte {
	if t == PUBREL || t == SUBSCRIBE || t == UNSUBSCRIBE {
		return 2
	}
	return 0
}

// Frame is a packet whose body has not been parsed.
type Frame struct {
	Type  Type
	Flags byte
	Body  []byte
}

// Split returns the first packet of b and its size. If size exceeds len(b), the packet is incomplete
// and has at least that size.
func Split(b []byte) (f Frame, size int, err error) {
	if len(b) < 2 {
		return f, 2, nil
	}
	length, n := varint(b[1:])
	switch size = 1 + n + length; {
	case n < 0, b[0]>>4 == 0:
		return f, 0, Malformed
	case n == 0:
		return f, len(b) + 1, nil
	case size > len(b):
		return f, size, nil
	}
	return Frame{Type(b[0] >> 4), b[0] & 15, b[1+n : size : size]}, size, nil
}

// varint decodes a variable byte integer. n is 0 if b is too short, and -1 if the encoding is invalid.
// It accepts padding, because some firmware gives the remaining length a fixed number of bytes.
func varint(b []byte) (v, n int) {
	for i, c := range b {
		v |= int(c&0x7f) << (7 * i)
		switch {
		case c >= 0x80 && i == 3:
			return 0, -1
		case c < 0x80:
			return v, i + 1
		}
	}
	return 0, 0
}

func varintSize(v int) (n int) {
	for n = 1; v >= 0x80; v >>= 7 {
		n++
	}
	return n
}

func appendVarint(b []byte, v int) []byte    { return binary.AppendUvarint(b, uint64(v)) }
func appendUint16(b []byte, v uint16) []byte { return binary.BigEndian.AppendUint16(b, v) }
func appendUint32(b []byte, v uint32) []byte { return binary.BigEndian.AppendUint32(b, v) }

func appendString[S string | []byte](b []byte, s S) []byte {
	return append(appendUint16(b, uint16(len(s))), s...)
}

// Append appends a packet of any type but PUBLISH with the given body.
func Append(b []byte, t Type, body ...byte) []byte {
	return append(appendVarint(append(b, byte(t)<<4|t.flags()), len(body)), body...)
}
