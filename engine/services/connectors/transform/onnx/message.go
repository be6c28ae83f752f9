package onnx

import (
	"iter"
	"math"

	"google.golang.org/protobuf/encoding/protowire"

	"cairn/engine/base/limits"
)

// message is an encoded Protocol Buffers message. Reading it field by field needs no generated code,
// whose registration would cost every process memory at its start. Its methods refuse damaged input.
type message []byte

// field is one occurrence of a field: bytes if its type is length-delimited, else a number.
type field struct {
	typ    protowire.Type
	number uint64
	bytes  []byte
}

func (m message) fields(want protowire.Number) iter.Seq[field] {
	return func(yield func(field) bool) {
		for rest := []byte(m); len(rest) > 0; {
			number, typ, n := protowire.ConsumeTag(rest)
			var f field
			if f, rest = consume(skip(rest, n), typ); number == want && !yield(f) {
				return
			}
		}
	}
}

func consume(b []byte, typ protowire.Type) (field, []byte) {
	f, n := field{typ: typ}, -1
	switch typ {
	case protowire.VarintType:
		f.number, n = protowire.ConsumeVarint(b)
	case protowire.Fixed32Type:
		var v uint32
		v, n = protowire.ConsumeFixed32(b)
		f.number = uint64(v)
	case protowire.Fixed64Type:
		f.number, n = protowire.ConsumeFixed64(b)
	case protowire.BytesType:
		f.bytes, n = protowire.ConsumeBytes(b)
	}
	return f, skip(b, n)
}

func skip(b []byte, n int) []byte {
	if n < 0 {
		refuse("not an ONNX model, or a truncated or damaged one")
	}
	return b[n:]
}

func (m message) last(number protowire.Number) (last field) {
	for f := range m.fields(number) {
		last = f
	}
	return last
}

// child returns a nested message, or nil.
func (m message) child(number protowire.Number) message { return m.last(number).bytes }
func (m message) text(number protowire.Number) string   { return string(m.last(number).bytes) }
func (m message) integer(number protowire.Number) int64 { return int64(m.last(number).number) }

func (m message) children(number protowire.Number) iter.Seq[message] {
	return func(yield func(message) bool) {
		for f := range m.fields(number) {
			if !yield(f.bytes) {
				return
			}
		}
	}
}

// numbers returns a repeated field, packed or not. Its wire type says how to read it: as integers,
// floats or doubles.
func (m message) numbers(number protowire.Number, typ protowire.Type) []float64 {
	each := func(visit func(uint64)) {
		for f := range m.fields(number) {
			if f.typ == typ {
				visit(f.number)
			}
			for packed := f.bytes; len(packed) > 0; {
				f, packed = consume(packed, typ)
				visit(f.number)
			}
		}
	}
	count := 0
	each(func(uint64) { count++ })
	if count > limits.ModelElementsMax {
		refuse("a list has more than %d values", limits.ModelElementsMax)
	}
	list := make([]float64, 0, count)
	each(func(bits uint64) {
		switch typ {
		case protowire.Fixed32Type:
			list = append(list, float64(math.Float32frombits(uint32(bits))))
		case protowire.Fixed64Type:
			list = append(list, math.Float64frombits(bits))
		default:
			list = append(list, float64(int64(bits)))
		}
	})
	return list
}
