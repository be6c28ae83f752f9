package schemafmt

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protobufEncoder is the inverse of protobufPrinter. It also accepts the camel-case names and the
// quoted numbers of Protobuf's own JSON mapping.
type protobufEncoder struct{ scalars }

// findMessage returns a message and its encoded indexes. The name may omit the package, and is
// empty for the first message.
func findMessage(file protoreflect.FileDescriptor, name string) (message protoreflect.MessageDescriptor, indexes []byte, err error) {
	messages := file.Messages()
	if messages.Len() == 0 {
		return nil, nil, errors.New("the schema declares no message")
	}
	first, relative := messages.Get(0), strings.TrimPrefix(name, string(file.Package())+".")
	if name == "" || relative == string(first.Name()) {
		return first, []byte{0}, nil
	}
	path := strings.Split(relative, ".")
	indexes = binary.AppendVarint(nil, int64(len(path)))
	for _, part := range path {
		if message = messages.ByName(protoreflect.Name(part)); message == nil {
			return nil, nil, fmt.Errorf("the schema has no message %q; its first is %s", name, first.FullName())
		}
		indexes, messages = binary.AppendVarint(indexes, int64(message.Index())), message.Messages()
	}
	return message, indexes, nil
}

func (e protobufEncoder) encode(out []byte, message protoreflect.MessageDescriptor, value any) ([]byte, error) {
	m := dynamicpb.NewMessage(message)
	if err := e.message(m, value); err != nil {
		return nil, err
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(out, m)
}

func (e protobufEncoder) message(m protoreflect.Message, value any) error {
	if field := wrappedField(m.Descriptor()); field != nil {
		return e.field(m, field, value)
	}
	if hasOwnJSON(m.Descriptor()) {
		text, err := json.Marshal(value)
		if err != nil || protojson.Unmarshal(text, m.Interface()) != nil {
			if m.Descriptor().Name() == "Timestamp" {
				return mismatch(value, "an RFC 3339 time such as 2026-03-14T10:00:00Z")
			}
			return mismatch(value, "the JSON form of "+string(m.Descriptor().FullName()))
		}
		return nil
	}
	object, ok := value.(map[string]any)
	if !ok {
		return mismatch(value, "an object")
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		field := findField(m.Descriptor(), name)
		if field == nil {
			return inField(name, errUnknownField)
		}
		if e.absent(object[name]) {
			continue
		}
		if err := e.field(m, field, object[name]); err != nil {
			return inField(name, err)
		}
	}
	return nil
}

func (e protobufEncoder) field(m protoreflect.Message, field protoreflect.FieldDescriptor, value any) error {
	switch oneof := field.ContainingOneof(); {
	case m.Has(field):
		return errors.New("the field is given under two names")
	case oneof != nil && m.WhichOneof(oneof) != nil:
		return fmt.Errorf("%s of the same oneof is also given", m.WhichOneof(oneof).Name())
	case field.IsMap():
		return e.entries(m.Mutable(field).Map(), field, value)
	case field.IsList():
		return e.list(m.Mutable(field).List(), field, value)
	}
	single, err := e.single(field, value)
	if err == nil {
		m.Set(field, single)
	}
	return err
}

func (e protobufEncoder) list(list protoreflect.List, field protoreflect.FieldDescriptor, value any) error {
	items, ok := value.([]any)
	if !ok {
		return mismatch(value, "an array")
	}
	for i, item := range items {
		single, err := e.single(field, item)
		if err != nil {
			return inField(strconv.Itoa(i), err)
		}
		list.Append(single)
	}
	return nil
}

func (e protobufEncoder) entries(entries protoreflect.Map, field protoreflect.FieldDescriptor, value any) error {
	object, ok := value.(map[string]any)
	if !ok {
		return mismatch(value, "an object")
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		key, err := protobufEncoder{scalars{cells: true}}.single(field.MapKey(), name)
		if err != nil {
			return inField(name, err)
		}
		single, err := e.single(field.MapValue(), object[name])
		if err != nil {
			return inField(name, err)
		}
		entries.Set(key.MapKey(), single)
	}
	return nil
}

func (e protobufEncoder) single(field protoreflect.FieldDescriptor, value any) (protoreflect.Value, error) {
	numbers := scalars{cells: true}
	switch field.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		m := dynamicpb.NewMessage(field.Message())
		return protoreflect.ValueOfMessage(m), e.message(m, value)
	case protoreflect.BoolKind:
		return protobufValue(e.boolean(value))
	case protoreflect.StringKind:
		return protobufValue(e.text(value))
	case protoreflect.BytesKind:
		return protobufValue(e.bytes(value))
	case protoreflect.DoubleKind:
		return protobufValue(numbers.float(value, 64))
	case protoreflect.FloatKind:
		f, err := numbers.float(value, 32)
		return protobufValue(float32(f), err)
	case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind:
		return protobufValue(numbers.signed(value, 64))
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return protobufValue(numbers.unsigned(value, 64))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		n, err := numbers.unsigned(value, 32)
		return protobufValue(uint32(n), err)
	case protoreflect.EnumKind:
		name, _ := value.(string)
		if symbol := field.Enum().Values().ByName(protoreflect.Name(name)); symbol != nil {
			return protobufValue(symbol.Number(), nil)
		}
		n, err := numbers.signed(value, 32)
		if err != nil {
			err = mismatch(value, "a value of "+string(field.Enum().FullName()))
		}
		return protobufValue(protoreflect.EnumNumber(n), err)
	}
	n, err := numbers.signed(value, 32)
	return protobufValue(int32(n), err)
}

func protobufValue(value any, err error) (protoreflect.Value, error) {
	return protoreflect.ValueOf(value), err
}
