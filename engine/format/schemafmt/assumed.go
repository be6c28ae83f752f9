package schemafmt

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"cairn/engine/api"
)

// Choice is a version of a subject that a user has chosen for payloads that name no schema.
type Choice struct {
	Source      Source
	ID, Version int32
	// Latest means that the user has named no version.
	Latest bool
	// Message is a Protobuf message, or empty.
	Message string
}

// Assumption decodes payloads that name no schema with a Choice. Nothing proves that a payload was
// written with that schema, so an Assumption refuses every sign of another one. A nil Assumption
// assumes nothing. It is safe for concurrent use.
type Assumption struct {
	ref   Ref
	plain *PlainDecoder
}

// Assume returns an error if the choice leaves the schema open: any of several Protobuf messages may
// read a payload, and Avro needs the very version that wrote it.
func Assume(c Choice) (*Assumption, error) {
	plain, err := NewPlainDecoder(c.Source, c.Message)
	switch {
	case err != nil:
		return nil, err
	case plain.Format() == Avro && c.Latest && c.Version > 1:
		return nil, fmt.Errorf("the subject has reached version %d, and Avro needs the version that wrote the payloads: name it", c.Version)
	case plain.Format() == Protobuf && c.Message == "" && plain.message.descriptor.ParentFile().Messages().Len() > 1:
		all := plain.message.descriptor.ParentFile().Messages()
		return nil, fmt.Errorf("the schema has %d messages, such as %s and %s: name the message of the payloads", all.Len(), all.Get(0).Name(), all.Get(1).Name())
	}
	return &Assumption{Ref{ID: c.ID}, plain}, nil
}

// Decode is like Decoder.Decode, and leaves the data that names a schema to d. It has d's limits.
func (a *Assumption) Decode(d *Decoder, data, header []byte) (Decoded, error) {
	if a == nil || data == nil || header != nil {
		return d.Decode(data, header)
	}
	e, err := Open(data, nil)
	prefixed := err == nil
	if prefixed && a.plain.Format() != Avro { // neither Protobuf nor JSON starts with a 0 or a 1
		return d.Decode(data, nil)
	}
	decoded := Decoded{Ref: a.ref, Format: a.plain.Format()}
	text, err := a.plain.schema.decode(Envelope{payload: data}, a.plain.message, &d.how)
	if err == nil && a.plain.message != nil {
		err = checkDeclared(a.plain.message.descriptor, data, 0)
	}
	// Much Avro starts like a prefix, so only this schema's own ID is tried.
	if prefixed && e.Ref == a.ref {
		if rest, restErr := a.plain.schema.decode(e, nil, &d.how); restErr == nil && err == nil {
			err = errors.New("the data fits both with and without a prefix")
		} else if restErr == nil {
			text, err = rest, nil
		}
	}
	if err != nil {
		return decoded, fmt.Errorf("assumed schema %s: %w", a.ref, err)
	}
	decoded.JSON = text
	return decoded, nil
}

// ShowValue is like Decoder.ShowValue.
func (a *Assumption) ShowValue(d *Decoder, data, header []byte) ([]byte, *api.RecordSchema) {
	decoded, err := a.Decode(d, data, header)
	return show(data, decoded, err)
}

// checkDeclared refuses a field that its message does not declare, reserve or leave to extensions.
// Otherwise a payload of another type could decode as a message of zeros. Decoding does not limit the
// depth for it, because it skips the values that later ones replace.
func checkDeclared(message protoreflect.MessageDescriptor, data []byte, depth int) error {
	if depth > 2*DepthMax { // a map's entry is a level here
		return errDeep
	}
	for len(data) > 0 {
		number, kind, length := protowire.ConsumeField(data)
		if length < 0 {
			return protowire.ParseError(length)
		}
		_, _, tagLength := protowire.ConsumeTag(data)
		content, field := data[tagLength:length], message.Fields().ByNumber(number)
		data = data[length:]
		switch {
		case field == nil && !message.ReservedRanges().Has(number) && !message.ExtensionRanges().Has(number):
			return fmt.Errorf("message %s has no field %d, so the data was written with another message or a newer schema", message.FullName(), number)
		case field == nil || field.Message() == nil:
			continue
		case kind == protowire.StartGroupType:
			content, _ = protowire.ConsumeGroup(number, content)
		default:
			content, _ = protowire.ConsumeBytes(content)
		}
		if err := checkDeclared(field.Message(), content, depth+1); err != nil {
			return err
		}
	}
	return nil
}
