package schemafmt

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

var errProtobufString = errors.New("the string is not UTF-8, so the schema must declare it as bytes")

// wireValue is one value on the wire: a number, or the content of a string, message or packed list.
// The zero value is the default of every type.
type wireValue struct {
	kind    protowire.Type
	bits    uint64
	content []byte
}

// readField reads a tag and its value. A negative length is an error of protowire.
func readField(data []byte) (number protowire.Number, value wireValue, length int) {
	number, kind, tagLength := protowire.ConsumeTag(data)
	if tagLength < 0 {
		return 0, wireValue{}, tagLength
	}
	if value, length = readValue(number, kind, data[tagLength:]); length < 0 {
		return 0, wireValue{}, length
	}
	return number, value, tagLength + length
}

func readValue(number protowire.Number, kind protowire.Type, data []byte) (value wireValue, length int) {
	switch value.kind = kind; kind {
	case protowire.VarintType:
		value.bits, length = protowire.ConsumeVarint(data)
	case protowire.Fixed64Type:
		value.bits, length = protowire.ConsumeFixed64(data)
	case protowire.Fixed32Type:
		var bits uint32
		bits, length = protowire.ConsumeFixed32(data)
		value.bits = uint64(bits)
	case protowire.BytesType:
		value.content, length = protowire.ConsumeBytes(data)
	case protowire.StartGroupType:
		value.content, length = protowire.ConsumeGroup(number, data)
	default:
		length = protowire.ConsumeFieldValue(number, kind, data) // an error
	}
	return value, length
}

func errWire(length int) error {
	return fmt.Errorf("the data is not valid Protobuf: %w", protowire.ParseError(length))
}

// run is consecutive values of one field, with their tags. Undeclared fields have a nil field.
type run struct {
	field *fieldLayout
	data  []byte
}

func (r run) slot() int {
	if r.field == nil {
		return math.MaxInt
	}
	return r.field.slot
}

// cursor reads the values in runs, which scan has validated.
type cursor struct {
	runs  []run
	data  []byte // the rest of the current run
	value wireValue
}

func valuesOf(runs []run) cursor { return cursor{runs: runs} }

func (c *cursor) next() bool {
	if len(c.data) == 0 {
		if len(c.runs) == 0 {
			return false
		}
		c.data, c.runs = c.runs[0].data, c.runs[1:]
	}
	_, value, length := readField(c.data)
	c.value, c.data = value, c.data[length:]
	return true
}

// lastValue returns the value of a singular scalar field, or its default.
func lastValue(runs []run) (last wireValue) {
	for c := valuesOf(runs); c.next(); {
		last = c.value
	}
	return last
}

// runsOf returns the runs that give a field its value. In a oneof, the last field that is set clears
// the others.
func runsOf(f *fieldLayout, sorted []run) []run {
	end, _ := slices.BinarySearchFunc(sorted, f.slot+1, func(r run, slot int) int { return cmp.Compare(r.slot(), slot) })
	start := end
	for start > 0 && sorted[start-1].field == f {
		start--
	}
	return sorted[start:end]
}

func joinRuns(runs []run) (data []byte) {
	for _, r := range runs {
		data = append(data, r.data...)
	}
	return data
}

// keyText returns the key of a map entry as the name of a JSON member, without quotes.
func keyText(f *fieldLayout, key wireValue) ([]byte, error) {
	if f.kind != protoreflect.StringKind {
		return appendScalar(nil, f, key)
	}
	if !utf8.Valid(key.content) {
		return nil, errProtobufString
	}
	return key.content, nil
}

// appendScalar appends a value that is not a message as JSON.
func appendScalar(out []byte, f *fieldLayout, value wireValue) ([]byte, error) {
	switch f.kind {
	case protoreflect.BoolKind:
		return strconv.AppendBool(out, value.bits != 0), nil
	case protoreflect.StringKind:
		if !utf8.Valid(value.content) {
			return nil, errProtobufString
		}
		return appendString(out, string(value.content)), nil
	case protoreflect.BytesKind:
		return appendBase64(out, value.content), nil
	case protoreflect.FloatKind:
		return appendFloat(out, float64(math.Float32frombits(uint32(value.bits))), 32), nil
	case protoreflect.DoubleKind:
		return appendFloat(out, math.Float64frombits(value.bits), 64), nil
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return strconv.AppendUint(out, value.bits, 10), nil
	case protoreflect.Int64Kind, protoreflect.Sfixed64Kind:
		return strconv.AppendInt(out, int64(value.bits), 10), nil
	case protoreflect.Sint64Kind:
		return strconv.AppendInt(out, protowire.DecodeZigZag(value.bits), 10), nil
	}
	return appendScalar32(out, f, value.bits)
}

// appendScalar32 refuses a varint of more than 32 bits, which Protobuf's libraries truncate. Encoders
// differ in whether they extend the sign, so both forms are valid.
func appendScalar32(out []byte, f *fieldLayout, bits uint64) ([]byte, error) {
	low := uint32(bits)
	if bits != uint64(low) && int64(bits) != int64(int32(low)) {
		return nil, errors.New("the number has more than 32 bits, so it was written with another schema")
	}
	switch f.kind {
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return strconv.AppendUint(out, uint64(low), 10), nil
	case protoreflect.Sint32Kind:
		return strconv.AppendInt(out, protowire.DecodeZigZag(uint64(low)), 10), nil
	}
	if symbol, ok := f.symbols[protoreflect.EnumNumber(low)]; ok {
		return appendString(out, symbol), nil
	}
	return strconv.AppendInt(out, int64(int32(low)), 10), nil
}
