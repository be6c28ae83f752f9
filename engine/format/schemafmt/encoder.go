package schemafmt

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"cairn/engine/format/timefield"
)

// Encoder converts JSON to keys or values with one schema. It is safe for concurrent use, and equal
// input gives equal bytes.
type Encoder struct {
	schema  *Schema
	prefix  []byte
	message protoreflect.MessageDescriptor
	branch  *AvroType // the selected record of a union, or nil
}

// Input says how to read a JSON value. The zero value is the form that Schema.Decode writes.
type Input struct {
	// Cells means that the value is a row of a table, or a single cell. Each cell takes the type of
	// its field. An empty cell is null, or else empty text, or else an error.
	Cells bool
	// NoEmptyCells, with Cells, converts only the types. null and "" then stand for themselves.
	NoEmptyCells bool
	// Defaults gives an empty cell, or a Protobuf field without a column, the default of its field,
	// if the field cannot be null.
	Defaults bool
	// Times, unless it is nil, reads the fields whose types are dates or times.
	Times *timefield.Row
	// Rounded, if set, is called for a number with more digits than its floating-point type.
	Rounded func(number, result string)
}

// NewEncoder returns an encoder for the schema with the given ID. message selects a Protobuf
// message, and is empty for the first. If an Avro schema is a union, message may select a record.
func NewEncoder(source Source, id int32, message string) (*Encoder, error) {
	schema, err := Parse(source)
	if err != nil {
		return nil, err
	}
	if schema.avro != nil && schema.avro.Kind == "union" && message != "" {
		return newBranchEncoder(schema, id, message)
	}
	e := &Encoder{schema: schema}
	path, err := schema.messagePath(message)
	if err != nil {
		return nil, err
	}
	e.prefix, _ = Ref{ID: id}.Append(nil) // only a GUID can be malformed
	if path != nil {
		e.message = path[len(path)-1].descriptor
		if e.prefix, err = appendIndexes(e.prefix, schema.layout(), path); err != nil {
			return nil, err
		}
	}
	return e, nil
}

// Encode converts one JSON value, in the form that Schema.Decode writes. A field that the schema
// lacks is an error, unless a JSON Schema allows it.
func (e *Encoder) Encode(text []byte) ([]byte, error) { return e.EncodeInput(text, Input{}) }

// EncodeRow converts a JSON object whose members are the cells of a table. See Input.Cells.
func (e *Encoder) EncodeRow(text []byte) ([]byte, error) {
	return e.EncodeInput(text, Input{Cells: true})
}

// EncodeInput is like Encode for a value in another form.
func (e *Encoder) EncodeInput(text []byte, in Input) (_ []byte, err error) {
	defer contain(&err)
	if len(text) > JSONBytesMax {
		return nil, errLarge
	}
	keepsText := e.schema.format == JSON && !in.Cells && in.Times == nil
	document, err := parseInput(string(text), keepsText)
	if err != nil {
		return nil, err
	}
	// A key that is spelled null is not an empty cell.
	convert := scalars{
		cells: in.Cells && document != nil, noEmptyCells: in.NoEmptyCells, defaults: in.Defaults, rounded: in.Rounded, times: in.Times,
	}
	out := append(make([]byte, 0, len(e.prefix)+len(text)), e.prefix...)
	switch e.schema.format {
	case JSON:
		return e.encodeJSON(out, text, document, convert)
	case Protobuf:
		return e.encodeProtobuf(out, document, convert)
	}
	encoder := avroEncoder{scalars: convert, stepsLeft: avroStepsFor(len(text)), out: out}
	if err := encoder.top(e.avroType(), document); err != nil {
		return nil, err
	}
	return encoder.out, nil
}

func newBranchEncoder(schema *Schema, id int32, name string) (*Encoder, error) {
	i := findBranch(schema.avro, name)
	if i < 0 || schema.avro.Branches[i].Kind != "record" {
		return nil, fmt.Errorf("the schema's union has no record with the full name %.200q", name)
	}
	prefix, err := Ref{ID: id}.Append(nil)
	return &Encoder{schema: schema, prefix: binary.AppendVarint(prefix, int64(i)), branch: schema.avro.Branches[i]}, err
}

func (e *Encoder) avroType() *AvroType { return cmp.Or(e.branch, e.schema.avro) }

func (e *Encoder) encodeProtobuf(out []byte, document any, convert scalars) (_ []byte, err error) {
	row, isRow := document.(map[string]any)
	if isRow && convert.cells && convert.defaults {
		maps.DeleteFunc(row, func(name string, cell any) bool { return convert.absent(cell) && findField(e.message, name) != nil })
	}
	if convert.times != nil {
		if document, err = (&timeRewriter{scalars: convert}).protobuf(e.message, document, 0); err != nil {
			return nil, err
		}
	}
	out, err = protobufEncoder{convert}.encode(out, e.message, document)
	if err == nil && isRow && convert.hasEmptyCells() && !convert.defaults {
		err = e.checkColumns(row)
	}
	if err != nil {
		return nil, err
	}
	return out, nil
}

// encodeJSON keeps the text, unless it has to convert a part of it.
func (e *Encoder) encodeJSON(out, text []byte, document any, convert scalars) (_ []byte, err error) {
	times := timeRewriter{scalars: convert}
	if convert.times != nil {
		root, err := e.schema.json.withFormats()
		if err == nil {
			document, err = times.json([]*jsonschema.Schema{root}, document, 0)
		}
		if err != nil {
			return nil, err
		}
	}
	row, isRow := document.(map[string]any)
	if isRow = isRow && convert.cells; isRow {
		e.schema.json.convertCells(row, convert.hasEmptyCells())
	}
	if isRow || times.changed {
		if text, err = json.Marshal(document); err != nil {
			return nil, err
		}
	}
	if err := e.schema.json.validate(document, len(text)); err != nil {
		return nil, err
	}
	return appendCompact(out, text)
}

// Preview returns the JSON that a consumer gets from a result of the encoder.
func (e *Encoder) Preview(data []byte) ([]byte, error) {
	envelope, err := Open(data, nil)
	if err != nil {
		return nil, err
	}
	return e.schema.Decode(envelope)
}

func appendCompact(out, text []byte) ([]byte, error) {
	buffer := bytes.NewBuffer(out)
	if err := json.Compact(buffer, text); err != nil {
		return nil, fmt.Errorf("invalid JSON: %w", err)
	}
	return buffer.Bytes(), nil
}
