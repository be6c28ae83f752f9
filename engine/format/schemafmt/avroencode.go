package schemafmt

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
)

var (
	errMissing      = errors.New("the field is missing, and has no default")
	errUnknownField = errors.New("the schema has no such field")
	errEmptyCell    = errors.New(`the cell is empty or marks a missing value, and the field cannot be null; add "null" to the field's type`)
)

// avroEncoder is the inverse of avroDecoder.
type avroEncoder struct {
	scalars
	// inDefault is set within a field's default, where bytes have one code point each.
	inDefault bool
	// stepsLeft bounds the search through nested unions, and the expansion of defaults. Each byte of
	// output allows further steps, so that a record that omits many fields is bounded by its size.
	stepsLeft int
	out       []byte

	// trying is set while a branch of a union is tried. The output is then incomplete.
	trying  bool
	fit     fit
	choices map[choiceKey]choice
}

// avroStepsFor is like stepsFor, and also allows for small values in unions with many branches.
func avroStepsFor(size int) int { return stepsFor(size + 16*min(size, 64<<10)) }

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
	case e.stepsLeft+4*len(e.out) < 0:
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
	}
	start := len(e.out)
	err := e.scalar(t, value)
	if err == nil && e.trying && e.fit == exactFit && t.Kind != "string" && t.Kind != "null" && !spells(t, e.out[start:], value) {
		e.fit = respelled
	}
	return err
}

func (e *avroEncoder) scalar(t *AvroType, value any) error {
	switch t.Kind {
	case "bytes", "fixed":
		return e.binary(t, value)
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
	e.stepsLeft -= len(t.Fields) / 8
	for i := range t.Fields {
		field := &t.Fields[i]
		member, given := object[field.Name]
		if given {
			used++
		}
		if depth == 0 {
			e.column = field.Name
		}
		if err := e.field(field, member, given, depth+1); err != nil {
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

func (e *avroEncoder) field(field *AvroField, value any, given bool, depth int) error {
	if !given {
		e.fit = omitting
	}
	switch {
	case !given && field.HasDefault:
		return e.defaultOf(field, depth)
	case given && !(e.hasEmptyCells() && e.absent(value)), slices.ContainsFunc(avroBranches(field.Type), isAvroNull):
		return e.value(field.Type, value, depth)
	case !given:
		return errMissing
	}
	return e.emptyCell(field, depth)
}

// emptyCell encodes an empty cell in a field that cannot be null. Only text can be empty. A default
// such as 0 would turn a failed reading into a measurement, so the user must ask for it.
func (e *avroEncoder) emptyCell(field *AvroField, depth int) error {
	isText := !slices.ContainsFunc(avroBranches(field.Type), func(t *AvroType) bool { return classesOf(t) != stringClass })
	items, isArray := field.Default.([]any)
	entries, isObject := field.Default.(map[string]any)
	isEmpty := isText && field.Default == "" || isArray && len(items) == 0 || isObject && len(entries) == 0 && field.Type.Kind == "map"
	switch {
	case field.HasDefault && (e.defaults || isEmpty):
		return e.defaultOf(field, depth)
	case isText && !field.HasDefault:
		return e.value(field.Type, "", depth)
	}
	return errNotNullable(field)
}

const defaultsAdvice = ", or store its default with --schema-defaults"

func errNotNullable(field *AvroField) error {
	if field.HasDefault {
		return fmt.Errorf("%w%s", errEmptyCell, defaultsAdvice)
	}
	return errEmptyCell
}

func (e *avroEncoder) defaultOf(field *AvroField, depth int) error {
	if e.trying {
		return nil
	}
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
