package schemafmt

import "google.golang.org/protobuf/reflect/protoreflect"

// PlainDecoder decodes payloads that do not name their schema, such as those of Sparkplug B. It is
// safe for concurrent use.
type PlainDecoder struct {
	schema  *Schema
	message protoreflect.MessageDescriptor
}

// NewPlainDecoder returns a decoder for one schema. message selects a Protobuf message, and is empty
// for the first.
func NewPlainDecoder(source Source, message string) (*PlainDecoder, error) {
	encoder, err := NewEncoder(source, 0, message)
	if err != nil {
		return nil, err
	}
	return &PlainDecoder{schema: encoder.schema, message: encoder.message}, nil
}

// Format returns the schema's format.
func (d *PlainDecoder) Format() Format { return d.schema.format }

// Decode converts a payload to JSON as Schema.Decode does. The payload has neither a schema ID nor
// message indexes.
func (d *PlainDecoder) Decode(payload []byte) ([]byte, error) {
	return d.schema.decode(Envelope{payload: payload}, d.message)
}
