package schemafmt

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

var (
	errMissing      = errors.New("the field is missing, and has no default")
	errUnknownField = errors.New("the schema has no such field")
)

// avroEncoder is the inverse of avroDecoder.
type avroEncoder struct {
	scalars
	// inDefault is set within a field's default, where bytes have one code point each.
	inDefault bool
	// stepsLeft bounds the search through nested unions, and the expansion of defaults.
	stepsLeft int
	out       []byte
}

func (e *avroEncoder) top(t *AvroType, value any) error {
	if t.Kind != "bytes" || t.Logical != "" {
		return e.value(t, value, 0)
	}
	data, err := e.bytes(value) // the serializers write these without a length
	e.out = append(e.out, data...)
	return err
}

func (e *avroEncoder) value(t *AvroType, value any, depth int) error {
	switch e.stepsLeft--; {
	case e.stepsLeft < 0:
		return errSteps
	case depth > DepthMax:
		return errDeep
	case len(e.out) > JSONBytesMax:
		return errLarge
	}
	switch t.Kind {
	case "record":
		return e.record(t, value, depth)
	case "array":
		return e.array(t, value, depth)
	case "map":
		return e.entries(t, value, depth)
	case "union":
		return e.union(t, value, depth)
	case "bytes", "fixed":
		return e.binary(t, value)
	}
	return e.scalar(t, value)
}

func (e *avroEncoder) scalar(t *AvroType, value any) error {
	switch t.Kind {
	case "boolean":
		truth, err := e.boolean(value)
		if e.out = append(e.out, 0); truth {
			e.out[len(e.out)-1] = 1
		}
		return err
	case "int":
		n, err := e.avroInteger(value, t.Logical, 32)
		e.out = binary.AppendVarint(e.out, n)
		return err
	case "long":
		n, err := e.avroInteger(value, t.Logical, 64)
		e.out = binary.AppendVarint(e.out, n)
		return err
	case "float":
		f, err := e.float(value, 32)
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(f)))
		return err
	case "double":
		f, err := e.float(value, 64)
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(f))
		return err
	case "string":
		text, err := e.text(value)
		e.appendText(text)
		return err
	case "enum":
		symbol, _ := e.text(value)
		index := slices.Index(t.Symbols, symbol)
		if index < 0 {
			return mismatch(value, "a symbol of "+t.Name)
		}
		e.appendCount(index)
	case "null":
		if !e.absent(value) {
			return mismatch(value, "null")
		}
	}
	return nil
}

func (e *avroEncoder) binary(t *AvroType, value any) (err error) {
	var data []byte
	switch {
	case e.inDefault:
		data, err = latin1(value)
	case t.Logical == "decimal":
		data, err = e.decimal(value, t)
	case t.Logical == "uuid":
		data, err = parseUUID(value)
	default:
		data, err = e.bytes(value)
	}
	if t.Kind == "bytes" {
		e.appendCount(len(data))
	} else if err == nil && len(data) != t.Size {
		return mismatch(value, fmt.Sprintf("a value of size %d", t.Size))
	}
	e.out = append(e.out, data...)
	return err
}

func (e *avroEncoder) record(t *AvroType, value any, depth int) error {
	object, ok := value.(map[string]any)
	if !ok {
		return mismatch(value, "an object")
	}
	used := 0
	for i := range t.Fields {
		field := &t.Fields[i]
		member, given := object[field.Name]
		if given {
			used++
		}
		err := errMissing
		switch nullable := slices.ContainsFunc(field.Type.Branches, isAvroNull); {
		case field.HasDefault && (!given || e.cells && e.absent(member) && !nullable):
			err = e.defaultOf(field, depth+1)
		case given || nullable:
			err = e.value(field.Type, member, depth+1)
		}
		if err != nil {
			return inField(field.Name, err)
		}
	}
	if used == len(object) || e.inDefault {
		return nil
	}
	e.stepsLeft -= len(object)
	unknown := maps.Clone(object)
	for i := range t.Fields {
		delete(unknown, t.Fields[i].Name)
	}
	return inField(slices.Min(slices.Collect(maps.Keys(unknown))), errUnknownField)
}

func (e *avroEncoder) defaultOf(field *AvroField, depth int) error {
	inner := avroEncoder{inDefault: true, stepsLeft: e.stepsLeft, out: e.out}
	err := inner.value(field.Type, field.Default, depth)
	e.out, e.stepsLeft = inner.out, inner.stepsLeft
	if err != nil && !e.inDefault {
		return fmt.Errorf("invalid default: %s", err.Error())
	}
	return err
}

func (e *avroEncoder) array(t *AvroType, value any, depth int) error {
	items, ok := value.([]any)
	if !ok {
		return mismatch(value, "an array")
	}
	if len(items) > 0 {
		e.appendCount(len(items))
	}
	for i, item := range items {
		if err := e.value(t.Items, item, depth+1); err != nil {
			return inField(strconv.Itoa(i), err)
		}
	}
	e.appendCount(0)
	return nil
}

func (e *avroEncoder) entries(t *AvroType, value any, depth int) error {
	object, ok := value.(map[string]any)
	if !ok {
		return mismatch(value, "an object")
	}
	if e.stepsLeft -= len(object); len(object) > 0 {
		e.appendCount(len(object))
	}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		e.appendText(key)
		if err := e.value(t.Items, object[key], depth+1); err != nil {
			return inField(key, err)
		}
	}
	e.appendCount(0)
	return nil
}

// union takes the first branch that holds the value without loss. It also accepts Avro's own JSON
// encoding, {"branch": value}. A cell changes its type only if no branch fits otherwise.
func (e *avroEncoder) union(t *AvroType, value any, depth int) error {
	if i := slices.IndexFunc(t.Branches, isAvroNull); i >= 0 && e.absent(value) {
		e.appendCount(i)
		return nil
	}
	if e.cells {
		e.cells = false
		err := e.union(t, value, depth)
		if e.cells = true; err == nil {
			return nil
		}
	}
	var first error
	for lossy := range 3 {
		for i, branch := range t.Branches {
			if lossiness(branch) == lossy && !isAvroNull(branch) {
				err := e.branch(t, i, value, depth)
				if err == nil || err == errSteps {
					return err
				}
				first = cmp.Or(first, err)
			}
		}
	}
	object, _ := value.(map[string]any)
	var names []string
	for i, branch := range t.Branches {
		names = append(names, cmp.Or(branch.Name, branch.Kind))
		if inner, ok := object[names[i]]; ok && len(object) == 1 {
			return e.branch(t, i, inner, depth)
		}
	}
	if len(names) == 2 && slices.Contains(names, "null") {
		return first
	}
	return mismatch(value, fmt.Sprintf("one of [%.200s]", strings.Join(names, ", ")))
}

// branch encodes one branch of a union, or appends nothing.
func (e *avroEncoder) branch(t *AvroType, i int, value any, depth int) error {
	start := len(e.out)
	e.appendCount(i)
	err := e.value(t.Branches[i], value, depth)
	if err != nil {
		e.out = e.out[:start]
	}
	return err
}

// lossiness ranks the types that accept more than they should: floating-point types round, and
// ordinary words are valid base64.
func lossiness(t *AvroType) int {
	switch {
	case t.Kind == "float":
		return 2
	case t.Kind == "double", t.Logical == "" && (t.Kind == "bytes" || t.Kind == "fixed"):
		return 1
	}
	return 0
}

func isAvroNull(t *AvroType) bool { return t.Kind == "null" }

func (e *avroEncoder) appendCount(n int) { e.out = binary.AppendVarint(e.out, int64(n)) }

func (e *avroEncoder) appendText(text string) {
	e.stepsLeft -= len(text) / 256
	e.appendCount(len(text))
	e.out = append(e.out, text...)
}

func latin1(value any) (data []byte, err error) {
	text, ok := value.(string)
	for _, r := range text {
		data, ok = append(data, byte(r)), ok && r <= math.MaxUint8
	}
	if !ok {
		return nil, mismatch(value, "a string of code points up to 255")
	}
	return data, nil
}
