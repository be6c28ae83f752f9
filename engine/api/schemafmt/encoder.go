package schemafmt

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Encoder converts JSON to keys or values with one schema. It is safe for concurrent use, and equal
// input gives equal bytes.
type Encoder struct {
	schema  *Schema
	prefix  []byte
	message protoreflect.MessageDescriptor
}

// NewEncoder returns an encoder for the schema with the given ID. message selects a Protobuf
// message, and is empty for the first.
func NewEncoder(source Source, id int32, message string) (*Encoder, error) {
	schema, err := Parse(source)
	if err != nil {
		return nil, err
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
func (e *Encoder) Encode(text []byte) ([]byte, error) { return e.encode(text, scalars{}) }

// EncodeRow converts a JSON object whose members are the cells of a table. Each cell takes the type
// of its field, and an empty cell is null or the default.
func (e *Encoder) EncodeRow(text []byte) ([]byte, error) { return e.encode(text, scalars{cells: true}) }

func (e *Encoder) encode(text []byte, convert scalars) (_ []byte, err error) {
	defer contain(&err)
	if len(text) > JSONBytesMax {
		return nil, errLarge
	}
	if !utf8.Valid(text) {
		return nil, errors.New("invalid JSON: the text is not UTF-8")
	}
	document, err := parseDocument(string(text))
	if err != nil {
		return nil, err
	}
	out := append(make([]byte, 0, len(e.prefix)+len(text)), e.prefix...)
	switch e.schema.format {
	case Avro:
		encoder := avroEncoder{scalars: convert, stepsLeft: stepsFor(len(text)), out: out}
		if err := encoder.top(e.schema.avro, document); err != nil {
			return nil, err
		}
		return encoder.out, nil
	case Protobuf:
		return protobufEncoder{convert}.encode(out, e.message, document)
	}
	if row, ok := document.(map[string]any); ok && convert.cells {
		e.schema.json.convertCells(row)
		if text, err = json.Marshal(row); err != nil {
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
