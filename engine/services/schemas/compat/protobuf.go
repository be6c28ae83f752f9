package compat

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// protobufCheck applies "Updating A Message Type" of Protobuf's language guide. Records identify
// their message, so in addition the reader must keep the package and every message.
//
// Messages are paired by name, so the work is linear and needs no budget.
type protobufCheck struct {
	queue [][2]protoreflect.MessageDescriptor // reader and writer
	seen  map[protoreflect.FullName]bool
}

func checkProtobuf(reader, writer protoreflect.FileDescriptor) string {
	if reader.Package() != writer.Package() {
		return fmt.Sprintf("the reader's package is %q, and the writer's is %q", reader.Package(), writer.Package())
	}
	c := protobufCheck{seen: map[protoreflect.FullName]bool{}}
	reason := c.pairDeclared(reader.Messages(), writer.Messages())
	for i := 0; i < len(c.queue) && reason == ""; i++ {
		r, w := c.queue[i][0], c.queue[i][1]
		reason = within("message", string(w.FullName()), cmp.Or(c.checkFields(r, w), checkOneofs(r, w)))
	}
	return reason
}

func (c *protobufCheck) pair(r, w protoreflect.MessageDescriptor) {
	if !c.seen[w.FullName()] {
		c.seen[w.FullName()] = true
		c.queue = append(c.queue, [2]protoreflect.MessageDescriptor{r, w})
	}
}

func (c *protobufCheck) pairDeclared(readers, writers protoreflect.MessageDescriptors) string {
	for i := range writers.Len() {
		w := writers.Get(i)
		if w.IsMapEntry() {
			continue
		}
		r := readers.ByName(w.Name())
		if r == nil {
			return fmt.Sprintf("the reader lacks the message %s", w.FullName())
		}
		c.pair(r, w)
		if reason := c.pairDeclared(r.Messages(), w.Messages()); reason != "" {
			return reason
		}
	}
	return ""
}

func (c *protobufCheck) checkFields(r, w protoreflect.MessageDescriptor) string {
	read, written := fieldsByNumber(r), fieldsByNumber(w)
	for i := range w.Fields().Len() {
		f := w.Fields().Get(i)
		if reason := c.checkField(read[f.Number()], f); reason != "" {
			return within("field", string(f.Name()), reason)
		}
	}
	for i := range r.Fields().Len() {
		if f := r.Fields().Get(i); isRequired(f) && !isRequired(written[f.Number()]) {
			return within("field", string(f.Name()), "only the reader requires it")
		}
	}
	return ""
}

// checkField gets a nil r if the reader lacks the field.
func (c *protobufCheck) checkField(r, w protoreflect.FieldDescriptor) string {
	switch {
	case r == nil && isRequired(w):
		return "it is required, and the reader lacks it"
	case r == nil && oneofOf(w) != nil:
		return "it belongs to a oneof, and the reader lacks it"
	case r == nil:
		return ""
	case encodingOf(r) != encodingOf(w):
		return fmt.Sprintf("the reader's %s cannot read the writer's %s", describeField(r), describeField(w))
	case r.Message() != nil:
		c.pair(r.Message(), w.Message())
	case r.IsList() != w.IsList() && encodingOf(r) != "bytes":
		return "a numeric field cannot change between repeated and singular"
	}
	return ""
}

// checkOneofs refuses a oneof of the reader in which the writer can set two fields.
func checkOneofs(r, w protoreflect.MessageDescriptor) string {
	written := fieldsByNumber(w)
	for i := range r.Oneofs().Len() {
		oneof := r.Oneofs().Get(i)
		var first protoreflect.FieldDescriptor
		for j := range oneof.Fields().Len() {
			switch f := written[oneof.Fields().Get(j).Number()]; {
			case f == nil:
			case first == nil:
				first = f
			case oneofOf(f) == nil || oneofOf(f) != oneofOf(first):
				return within("oneof", string(oneof.Name()), fmt.Sprintf("the writer can set both %s and %s", first.Name(), f.Name()))
			}
		}
	}
	return ""
}

// fieldsByNumber replaces ByNumber, which is a linear search in a compiled file.
func fieldsByNumber(m protoreflect.MessageDescriptor) map[protoreflect.FieldNumber]protoreflect.FieldDescriptor {
	fields := map[protoreflect.FieldNumber]protoreflect.FieldDescriptor{}
	for i := range m.Fields().Len() {
		fields[m.Fields().Get(i).Number()] = m.Fields().Get(i)
	}
	return fields
}

func isRequired(f protoreflect.FieldDescriptor) bool {
	return f != nil && f.Cardinality() == protoreflect.Required
}

// oneofOf returns nil for an optional field, also if the text spells out its synthetic oneof.
func oneofOf(f protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	oneof := f.ContainingOneof()
	if oneof == nil || oneof.IsSynthetic() || (oneof.Fields().Len() == 1 && oneof.Name() == "_"+f.Name()) {
		return nil
	}
	return oneof
}

// encodingOf returns the same text for fields that can read each other's values.
func encodingOf(f protoreflect.FieldDescriptor) string {
	switch f.Kind() {
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Int64Kind, protoreflect.Uint64Kind, protoreflect.BoolKind, protoreflect.EnumKind:
		return "varint"
	case protoreflect.Sint32Kind:
		return "sint64"
	case protoreflect.StringKind:
		return "bytes"
	case protoreflect.Sfixed32Kind:
		return "fixed32"
	case protoreflect.Sfixed64Kind:
		return "fixed64"
	}
	return describeField(f)
}

func describeField(f protoreflect.FieldDescriptor) string {
	switch {
	case f.IsMap():
		return "map"
	case f.Message() != nil:
		return f.Kind().String() + " " + string(f.Message().FullName())
	}
	return f.Kind().String()
}
