package schemafmt

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"
)

var errShort = errors.New("the record ends too early")

// avroDecoder converts Avro's binary encoding to JSON. The library would first build Go values,
// which lose the order of fields, and whose size has no limit: a record of nulls takes no input.
// Here every value adds to the output, so the limit on the output also limits the time.
type avroDecoder struct {
	in, out                   []byte
	bareNumbers, omittedNames bool // as in rendering

	probe       *avroEncoder // finds out how the values of unions would be read; nil until needed
	probedBytes int
}

func decodeAvro(t *AvroType, payload []byte, how *rendering) ([]byte, error) {
	d := avroDecoder{in: payload, out: make([]byte, 0, 128+len(payload)), bareNumbers: how.bareNumbers}
	if t.Kind == "bytes" && t.Logical == "" { // the serializers write these without a length
		return appendBase64(d.out, payload), nil
	}
	if err := d.value(t, 0); err != nil {
		return nil, err
	}
	if len(d.in) > 0 {
		return nil, fmt.Errorf("the data ends at byte %d of %d, so it was written with another schema", len(payload)-len(d.in), len(payload))
	}
	how.omittedNames = how.omittedNames || d.omittedNames
	return d.out, nil
}

func (d *avroDecoder) value(t *AvroType, depth int) error {
	if depth > DepthMax {
		return errDeep
	}
	if len(d.out) > JSONBytesMax {
		return errLarge
	}
	switch t.Kind {
	case "null":
		d.out = append(d.out, "null"...)
		return nil
	case "record":
		return d.record(t, depth)
	case "array":
		return d.blocks(t, "[]", depth)
	case "map":
		return d.blocks(t, "{}", depth)
	case "string":
		return d.text()
	case "bytes":
		size, err := d.long()
		if err != nil {
			return err
		}
		return d.sized(t, size)
	case "fixed":
		return d.sized(t, int64(t.Size))
	case "boolean":
		return d.sized(t, 1)
	case "float":
		return d.sized(t, 4)
	case "double":
		return d.sized(t, 8)
	}
	return d.numbered(t, depth)
}

// numbered decodes the types that start with a number: int, long, enum and union.
func (d *avroDecoder) numbered(t *AvroType, depth int) error {
	n, err := d.long()
	switch {
	case err != nil:
		return err
	case t.Kind == "union" && 0 <= n && n < int64(len(t.Branches)):
		return d.union(t, int(n), depth) // a branch is never a union
	case t.Kind == "enum" && 0 <= n && n < int64(len(t.Symbols)):
		d.out = appendString(d.out, t.Symbols[n])
	case t.Kind == "long", t.Kind == "int" && n == int64(int32(n)):
		d.out = appendAvroInteger(d.out, t.Logical, n)
	default:
		return fmt.Errorf("%d is out of range for the %s", n, t.Kind)
	}
	return nil
}

// sized decodes the types that take a known number of bytes.
func (d *avroDecoder) sized(t *AvroType, size int64) error {
	data, err := d.take(size)
	switch {
	case err != nil:
	case t.Kind == "boolean" && data[0] > 1:
		err = fmt.Errorf("%d is not a boolean", data[0])
	case t.Kind == "boolean":
		d.out = strconv.AppendBool(d.out, data[0] == 1)
	case t.Kind == "float":
		d.out = appendFloat(d.out, float64(math.Float32frombits(binary.LittleEndian.Uint32(data))), 32)
	case t.Kind == "double":
		d.out = appendFloat(d.out, math.Float64frombits(binary.LittleEndian.Uint64(data)), 64)
	case t.Logical == "decimal":
		d.out, err = appendDecimal(d.out, data, t.Scale)
	case t.Logical == "uuid":
		d.out = appendString(d.out, formatUUID(data))
	default:
		d.out = appendBase64(d.out, data)
	}
	return err
}

func (d *avroDecoder) record(t *AvroType, depth int) error {
	d.out = append(d.out, '{')
	for i := range t.Fields {
		field := &t.Fields[i]
		d.out = appendName(d.out, field.Name)
		if err := d.value(field.Type, depth+1); err != nil {
			return inField(field.Name, err)
		}
	}
	d.out = append(d.out, '}')
	return nil
}

// blocks decodes an array or a map.
func (d *avroDecoder) blocks(t *AvroType, brackets string, depth int) error {
	d.out = append(d.out, brackets[0])
	for {
		count, err := d.long()
		if count < 0 { // the block's size in bytes follows
			count = -count
			_, err = d.long()
		}
		if err != nil || count == 0 {
			d.out = append(d.out, brackets[1])
			return err
		}
		for range uint64(count) {
			d.out = appendComma(d.out)
			if t.Kind == "map" {
				if err := d.text(); err != nil {
					return err
				}
				d.out = append(d.out, ':')
			}
			if err := d.value(t.Items, depth+1); err != nil {
				return err
			}
		}
	}
}

func (d *avroDecoder) text() error {
	size, err := d.long()
	if err != nil {
		return err
	}
	data, err := d.take(size)
	if !utf8.Valid(data) {
		return errors.New("the string is not valid UTF-8")
	}
	d.out = appendString(d.out, string(data))
	return err
}

func (d *avroDecoder) long() (int64, error) {
	n, length := binary.Varint(d.in)
	if length == 0 {
		return 0, errShort
	} else if length < 0 {
		return 0, errors.New("an integer has more than 64 bits")
	}
	d.in = d.in[length:]
	return n, nil
}

func (d *avroDecoder) take(size int64) ([]byte, error) {
	if size < 0 || size > int64(len(d.in)) {
		return nil, errShort
	}
	data := d.in[:size]
	d.in = d.in[size:]
	return data, nil
}
