package schemafmt

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// messageLayout is what decoding needs of a message. The compiler's descriptors search linearly and
// resolve features on each call, which is too slow for each field of each record.
type messageLayout struct {
	descriptor protoreflect.MessageDescriptor
	form       messageForm
	fields     []fieldLayout // in the order of their declaration
	byNumber   map[protowire.Number]*fieldLayout
	// nested has the nested messages without the map entries. A message's position in it is the
	// lowest index that a serializer may give it.
	nested []*messageLayout
	// textIndex counts the map entries that the schema's text declares, and highestIndex counts all.
	textIndex, highestIndex int64
}

// messageForm is the JSON form of a message.
type messageForm int

const (
	objectForm  messageForm = iota
	wrapperForm             // its only field: a wrapper, Struct or ListValue
	valueForm               // the field that is set: Value
	textForm                // Timestamp, Duration and FieldMask
)

type fieldLayout struct {
	name   string
	member string // the name in quotes, and a colon
	// slot is the field's position. All fields of a oneof have the position of the first.
	slot                              int
	kind                              protoreflect.Kind
	isList, isMap, presence, required bool
	message                           *messageLayout
	symbols                           map[protoreflect.EnumNumber]string
}

// layoutBuilder shares the layouts of types that several fields have.
type layoutBuilder struct {
	declared map[protoreflect.FullName]bool // see protobufLinker
	messages map[protoreflect.FullName]*messageLayout
	enums    map[protoreflect.FullName]map[protoreflect.EnumNumber]string
}

// newFileLayout returns a layout whose nested messages are the top-level messages of a file.
func newFileLayout(file protoreflect.FileDescriptor, declared map[protoreflect.FullName]bool) *messageLayout {
	b := layoutBuilder{declared, map[protoreflect.FullName]*messageLayout{}, map[protoreflect.FullName]map[protoreflect.EnumNumber]string{}}
	// A file that only forwards another stands for it (ProtobufSchema.effectiveFile).
	if imports := file.Imports(); file.Messages().Len() == 0 && imports.Len() == 1 && imports.Get(0).IsPublic {
		file = imports.Get(0).FileDescriptor
	}
	return &messageLayout{nested: b.nested(file.Messages())}
}

func (b *layoutBuilder) nested(messages protoreflect.MessageDescriptors) (layouts []*messageLayout) {
	var textIndex int64
	for i := range messages.Len() {
		message := messages.Get(i)
		if !message.IsMapEntry() {
			m := b.message(message)
			m.textIndex, m.highestIndex, m.nested = textIndex, int64(i), b.nested(message.Messages())
			layouts = append(layouts, m)
		}
		if !message.IsMapEntry() || b.declared[message.FullName()] {
			textIndex++
		}
	}
	return layouts
}

func (b *layoutBuilder) message(message protoreflect.MessageDescriptor) *messageLayout {
	if known := b.messages[message.FullName()]; known != nil {
		return known
	}
	fields := message.Fields()
	m := &messageLayout{
		descriptor: message, form: formOf(message),
		fields: make([]fieldLayout, fields.Len()), byNumber: make(map[protowire.Number]*fieldLayout, fields.Len()),
	}
	b.messages[message.FullName()] = m
	for i := range m.fields {
		m.fields[i] = b.field(fields.Get(i))
		m.byNumber[fields.Get(i).Number()] = &m.fields[i]
	}
	return m
}

func (b *layoutBuilder) field(field protoreflect.FieldDescriptor) fieldLayout {
	f := fieldLayout{
		name: string(field.Name()), slot: field.Index(), kind: field.Kind(), isList: field.IsList(), isMap: field.IsMap(),
		presence: field.HasPresence(), required: field.Cardinality() == protoreflect.Required,
	}
	f.member = `"` + f.name + `":`
	if oneof := field.ContainingOneof(); oneof != nil {
		f.slot = oneof.Fields().Get(0).Index()
	}
	if message := field.Message(); message != nil {
		f.message = b.message(message)
	}
	if enum := field.Enum(); enum != nil {
		f.symbols = b.symbols(enum)
	}
	return f
}

// symbols returns the first name of each number.
func (b *layoutBuilder) symbols(enum protoreflect.EnumDescriptor) map[protoreflect.EnumNumber]string {
	if b.enums[enum.FullName()] == nil {
		symbols := map[protoreflect.EnumNumber]string{}
		for i := enum.Values().Len() - 1; i >= 0; i-- {
			symbols[enum.Values().Get(i).Number()] = string(enum.Values().Get(i).Name())
		}
		b.enums[enum.FullName()] = symbols
	}
	return b.enums[enum.FullName()]
}

func formOf(message protoreflect.MessageDescriptor) messageForm {
	switch name, fields := message.FullName(), message.Fields().Len(); {
	case wrappedField(message) != nil:
		return wrapperForm
	case !hasOwnJSON(message):
		return objectForm
	case name == valueName:
		return valueForm
	case fields == 1 && (name.Name() == "Struct" || name.Name() == "ListValue"):
		return wrapperForm
	}
	return textForm
}

// valueName is the well-known type that holds any JSON value, including null.
const valueName = "google.protobuf.Value"

// hasOwnJSON reports whether a well-known type has a special form in Protobuf's JSON mapping.
func hasOwnJSON(message protoreflect.MessageDescriptor) bool {
	switch message.FullName() {
	case "google.protobuf.Timestamp", "google.protobuf.Duration", "google.protobuf.FieldMask",
		"google.protobuf.Struct", valueName, "google.protobuf.ListValue":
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

// wireType returns the wire type of one value of the field.
func (f *fieldLayout) wireType() protowire.Type {
	switch f.kind {
	case protoreflect.MessageKind, protoreflect.StringKind, protoreflect.BytesKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return protowire.Fixed64Type
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return protowire.Fixed32Type
	}
	return protowire.VarintType
}

// accepts reports whether the field can have a wire type. A list of numbers may always be packed.
func (f *fieldLayout) accepts(kind protowire.Type) bool {
	return kind == f.wireType() || (kind == protowire.BytesType && f.isList && f.message == nil)
}
