package schemafmt

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

// These limits keep an unmarshaled record below about 10 MB.
const protobufMessagesMax, protobufValuesMax = 10_000, 150_000

// protobufPrinter writes a message as JSON. Protobuf's own mapping omits zeros, quotes 64-bit
// integers and renames fields, each of which makes filters and plots silently wrong.
type protobufPrinter struct{ out []byte }

// selectMessage reads the message indexes at the start of data, and returns the rest.
func selectMessage(file protoreflect.FileDescriptor, data []byte) (message protoreflect.MessageDescriptor, rest []byte, err error) {
	count, length := binary.Varint(data)
	if length <= 0 || count < 0 {
		return nil, nil, errors.New("the message indexes are invalid")
	}
	if count > 0 { // a count of 0 also serves as the index of the first message
		data = data[length:]
	}
	messages := file.Messages()
	for range max(count, 1) {
		index, length := binary.Varint(data)
		if length <= 0 || index < 0 || index >= int64(messages.Len()) {
			return nil, nil, errors.New("the message indexes name no message of the schema")
		}
		message, data = messages.Get(int(index)), data[length:]
		messages = message.Messages()
	}
	return message, data, nil
}

func decodeProtobuf(file protoreflect.FileDescriptor, e Envelope) ([]byte, error) {
	message, payload, err := selectMessage(file, e.rest)
	if e.InHeader {
		payload = e.payload
	} else if err != nil && len(e.rest) > 0 && e.rest[0] >= 8 && file.Messages().Len() > 0 {
		// KafkaJS writes no indexes, so the data starts with a field's tag.
		message, payload, err = file.Messages().Get(0), e.rest, nil
	}
	if err != nil {
		return nil, err
	}
	return printProtobuf(message, payload)
}

func printProtobuf(message protoreflect.MessageDescriptor, payload []byte) ([]byte, error) {
	var count protobufCount
	if err := count.add(message, payload, 0); err != nil {
		return nil, err
	}
	if count.messages > protobufMessagesMax || count.values > protobufValuesMax {
		return nil, fmt.Errorf("the record has more than %d messages or %d values", protobufMessagesMax, protobufValuesMax)
	}
	value := dynamicpb.NewMessage(message)
	if err := (proto.UnmarshalOptions{Resolver: new(protoregistry.Types)}).Unmarshal(payload, value); err != nil {
		return nil, err
	}
	var p protobufPrinter
	err := p.message(value)
	return p.out, err
}

// hasOwnJSON reports whether a well-known type has a special form in Protobuf's JSON mapping.
func hasOwnJSON(message protoreflect.MessageDescriptor) bool {
	switch message.FullName() {
	case "google.protobuf.Timestamp", "google.protobuf.Duration", "google.protobuf.FieldMask",
		"google.protobuf.Struct", "google.protobuf.Value", "google.protobuf.ListValue":
		return true
	}
	return false
}

// wrappedField returns the only field of a wrapper such as google.protobuf.Int64Value, or nil.
func wrappedField(message protoreflect.MessageDescriptor) protoreflect.FieldDescriptor {
	if message.ParentFile().Path() != "google/protobuf/wrappers.proto" {
		return nil
	}
	return message.Fields().ByNumber(1)
}

func (p *protobufPrinter) message(m protoreflect.Message) error {
	if err := checkUnknown(m); err != nil {
		return err
	}
	if field := wrappedField(m.Descriptor()); field != nil {
		return p.single(field, m.Get(field))
	}
	if hasOwnJSON(m.Descriptor()) {
		text, err := protojson.Marshal(m.Interface())
		if err != nil {
			return err
		}
		p.out, err = appendCompact(p.out, text) // protojson adds spaces at random
		return err
	}
	p.out = append(p.out, '{')
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		if p.out = appendName(p.out, string(field.Name())); len(p.out) > JSONBytesMax {
			return errLarge
		}
		if err := p.field(m, field); err != nil {
			return inField(string(field.Name()), err)
		}
	}
	p.out = append(p.out, '}')
	return nil
}

// checkUnknown refuses a declared field with another wire type, which would be shown as zero.
// Undeclared fields are skipped, as in every Protobuf reader.
func checkUnknown(m protoreflect.Message) error {
	for unknown := m.GetUnknown(); len(unknown) > 0; {
		number, _, length := protowire.ConsumeField(unknown) // Unmarshal has validated it
		if field := m.Descriptor().Fields().ByNumber(number); field != nil {
			return inField(string(field.Name()), errors.New("the data has another type, so it was written with another schema"))
		}
		unknown = unknown[length:]
	}
	return nil
}

func (p *protobufPrinter) field(m protoreflect.Message, field protoreflect.FieldDescriptor) error {
	switch {
	case field.IsMap():
		return p.entries(field.MapValue(), m.Get(field).Map())
	case field.IsList():
		list := m.Get(field).List()
		p.out = append(p.out, '[')
		for i := range list.Len() {
			p.out = appendComma(p.out)
			if err := p.single(field, list.Get(i)); err != nil {
				return err
			}
		}
		p.out = append(p.out, ']')
	case field.HasPresence() && !m.Has(field) && (!field.HasDefault() || field.ContainingOneof() != nil):
		p.out = append(p.out, "null"...)
	default:
		return p.single(field, m.Get(field))
	}
	return nil
}

func (p *protobufPrinter) entries(field protoreflect.FieldDescriptor, entries protoreflect.Map) error {
	keys := make([]protoreflect.MapKey, 0, entries.Len())
	for key := range entries.Range {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b protoreflect.MapKey) int { return strings.Compare(a.String(), b.String()) })
	p.out = append(p.out, '{')
	for _, key := range keys {
		p.out = appendName(p.out, key.String())
		if err := p.single(field, entries.Get(key)); err != nil {
			return err
		}
	}
	p.out = append(p.out, '}')
	return nil
}

func (p *protobufPrinter) single(field protoreflect.FieldDescriptor, value protoreflect.Value) error {
	if len(p.out) > JSONBytesMax {
		return errLarge
	}
	switch field.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return p.message(value.Message())
	case protoreflect.BoolKind:
		p.out = strconv.AppendBool(p.out, value.Bool())
	case protoreflect.StringKind:
		p.out = appendString(p.out, value.String())
	case protoreflect.BytesKind:
		p.out = appendBase64(p.out, value.Bytes())
	case protoreflect.FloatKind:
		p.out = appendFloat(p.out, value.Float(), 32)
	case protoreflect.DoubleKind:
		p.out = appendFloat(p.out, value.Float(), 64)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind, protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		p.out = strconv.AppendUint(p.out, value.Uint(), 10)
	case protoreflect.EnumKind:
		if symbol := field.Enum().Values().ByNumber(value.Enum()); symbol != nil {
			p.out = appendString(p.out, string(symbol.Name()))
		} else {
			p.out = strconv.AppendInt(p.out, int64(value.Enum()), 10)
		}
	default:
		p.out = strconv.AppendInt(p.out, value.Int(), 10)
	}
	return nil
}
