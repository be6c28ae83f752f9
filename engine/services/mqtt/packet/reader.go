package packet

import (
	"encoding/binary"

	"cairn/engine/format/mqtttopic"
)

// reader consumes a body. After the first error, it returns only zero values.
type reader struct {
	b   []byte
	err error
}

// open checks the flags of any type but PUBLISH. MQTT 3.1 sets DUP on repeated packets of all types.
func open(f Frame, v Version) reader {
	r := reader{b: f.Body}
	r.require(v == V31 || f.Flags == f.Type.flags(), Malformed)
	return r
}

func (r *reader) require(ok bool, otherwise Reason) {
	if !ok && r.err == nil {
		r.b, r.err = nil, otherwise
	}
}

// end requires that the whole body has been read.
func (r *reader) end() error {
	r.require(len(r.b) == 0, Malformed)
	return r.err
}

func (r *reader) take(n int) (b []byte) {
	if r.require(n <= len(r.b), Malformed); r.err == nil {
		b, r.b = r.b[:n:n], r.b[n:]
	}
	return b
}

func (r *reader) u8() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) u16() uint16 {
	if b := r.take(2); b != nil {
		return binary.BigEndian.Uint16(b)
	}
	return 0
}

func (r *reader) u32() uint32 { return uint32(r.u16())<<16 | uint32(r.u16()) }

func (r *reader) varint() int {
	v, n := varint(r.b)
	r.require(n == varintSize(v), Malformed) // [MQTT-1.5.5-1]
	r.take(n)
	return v
}

func (r *reader) packetID() uint16 {
	id := r.u16()
	r.require(id != 0, ProtocolError)
	return id
}

func (r *reader) binary() []byte { return r.take(int(r.u16())) }

func (r *reader) text() string {
	s := string(r.binary())
	r.require(mqtttopic.ValidText(s), Malformed)
	return s
}
