package schemafmt

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protobufEncoder is the inverse of protobufPrinter. It also accepts the camel-case names and the
// quoted numbers of Protobuf's own JSON mapping.
type protobufEncoder struct{ scalars }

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
		return e.wellKnown(m, value)
	}
	object, ok := value.(map[string]any)
	if !ok {
		return mismatch(value, "an object")
	}
	given := make(map[protoreflect.FieldDescriptor]bool, len(object))
	var nulls []protoreflect.FieldDescriptor // of the type Value
	for _, name := range slices.Sorted(maps.Keys(object)) {
		var err error
		field, member := findField(m.Descriptor(), name), object[name]
		switch {
		case name == unknownMember:
			err = e.unknown(m, member)
		case field == nil:
			err = errUnknownField
		case given[field]:
			err = errors.New("the field is given under two names")
		case member == nil && !e.hasEmptyCells() && holdsNull(field):
			nulls = append(nulls, field)
		case e.absent(member):
			err = e.checkAbsent(field)
		default:
			err = e.field(m, field, member)
		}
		if err != nil {
			return inField(name, err)
		}
		given[field] = true
	}
	for _, field := range nulls {
		if oneof := field.ContainingOneof(); oneof != nil && m.WhichOneof(oneof) != nil {
			continue
		}
		if err := e.field(m, field, nil); err != nil {
			return inField(string(field.Name()), err)
		}
	}
	return nil
}

// holdsNull reports whether null is a value of the field, and not its absence.
func holdsNull(field protoreflect.FieldDescriptor) bool {
	return field.HasPresence() && field.Message() != nil && field.Message().FullName() == valueName
}

// checkAbsent refuses null or an empty cell for a field whose absence readers take for a value. A
// member that JSON omits is not missing: that is how Protobuf's mapping writes a default.
func (e protobufEncoder) checkAbsent(field protoreflect.FieldDescriptor) error {
	stored := "0"
	switch kind := field.Kind(); {
	case field.Cardinality() == protoreflect.Required:
		return errors.New("the value is missing, and the field is required; declare it as optional in the schema")
	case field.HasPresence() || field.Cardinality() == protoreflect.Repeated:
		return nil
	case kind == protoreflect.StringKind || kind == protoreflect.BytesKind:
		if e.hasEmptyCells() { // an empty cell is an empty string
			return nil
		}
		stored = `""`
	case kind == protoreflect.BoolKind:
		stored = "false"
	case kind == protoreflect.EnumKind:
		stored = string(field.Enum().Values().Get(0).Name())
	}
	advice := "declare the field as optional in the schema"
	if e.hasEmptyCells() {
		advice += defaultsAdvice
	}
	return fmt.Errorf("the value is missing, and would be read as %s; %s", stored, advice)
}

// unknown restores the fields that decoding has found no declaration for.
func (e protobufEncoder) unknown(m protoreflect.Message, value any) error {
	if e.absent(value) {
		return nil
	}
	data, err := e.bytes(value)
	if err != nil {
		return err
	}
	for rest := data; len(rest) > 0; {
		number, _, length := readField(rest)
		if length < 0 || !number.IsValid() {
			return mismatch(value, "Protobuf fields in base64")
		}
		if field := m.Descriptor().Fields().ByNumber(number); field != nil {
			return fmt.Errorf("it has the field %d, which this schema declares as %s; decode the record with this schema", number, field.Name())
		}
		rest = rest[length:]
	}
	m.SetUnknown(data)
	return nil
}

// wellKnown reads a message in Protobuf's own mapping.
func (e protobufEncoder) wellKnown(m protoreflect.Message, value any) error {
	text, err := json.Marshal(value)
	if err == nil && protojson.Unmarshal(text, m.Interface()) == nil {
		return e.checkDoubles(value)
	}
	if m.Descriptor().Name() == "Timestamp" {
		return mismatch(value, "an RFC 3339 time such as 2026-03-14T10:00:00Z")
	}
	return mismatch(value, "the JSON form of "+string(m.Descriptor().FullName()))
}

// checkDoubles applies the rules of a double field to the numbers in a Struct, Value or ListValue.
func (e protobufEncoder) checkDoubles(value any) error {
	switch value := value.(type) {
	case json.Number:
		_, err := e.float(value, 64)
		return err
	case []any:
		for i, item := range value {
			if err := e.checkDoubles(item); err != nil {
				return inField(strconv.Itoa(i), err)
			}
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			if err := e.checkDoubles(value[name]); err != nil {
				return inField(name, err)
			}
		}
	}
	return nil
}

func (e protobufEncoder) field(m protoreflect.Message, field protoreflect.FieldDescriptor, value any) error {
	switch oneof := field.ContainingOneof(); {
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
		if entries.Has(key.MapKey()) {
			return inField(name, fmt.Errorf("the key %v is given twice", key))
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
	numbers := e.scalars
	numbers.cells = true // Protobuf's mapping allows quoted numbers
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
		// Readers of a closed enum, as in proto2, take an undeclared number for an absent field. JSON
		// may have one, because decoding shows it.
		if err != nil || (e.cells && field.Enum().IsClosed() && field.Enum().Values().ByNumber(protoreflect.EnumNumber(n)) == nil) {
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
