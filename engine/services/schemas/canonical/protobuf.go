package canonical

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

type (
	message = descriptorpb.DescriptorProto
	field   = descriptorpb.FieldDescriptorProto
)

// printer writes a descriptor as a .proto file.
type printer struct {
	text    strings.Builder
	depth   int
	syntax  string
	options *optionPrinter
	// entries spells maps as entry messages. fieldsFirst loses the position of implied messages.
	entries, fieldsFirst bool
}

// scope holds the messages that a file or a message declares. Records identify a message by its
// index, so the order must survive, although map fields and groups declare messages implicitly.
type scope struct {
	name     string
	messages []*message
	index    map[string]int // by full name, with a leading dot
	implicit map[string]bool
	printed  int
}

// Serialized returns a file as a FileDescriptorProto in base64.
func Serialized(file protoreflect.FileDescriptor) (string, error) {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(protodesc.ToFileDescriptorProto(file))
	return base64.StdEncoding.EncodeToString(b), err
}

// Protobuf prints a file with full type names, sorted imports and options, and no comments.
func Protobuf(file protoreflect.FileDescriptor) string {
	return new(printer).file(file, protodesc.ToFileDescriptorProto(file))
}

// ProtobufWithEntries is like Protobuf, but declares the entry messages of maps, as Confluent's
// registry does for a descriptor. Java then counts the same message indexes as the descriptor has.
func ProtobufWithEntries(file protoreflect.FileDescriptor) string {
	return (&printer{entries: true}).file(file, protodesc.ToFileDescriptorProto(file))
}

// MessagesAfterMap returns the largest number of nested messages that follow a map in one message.
func MessagesAfterMap(parent messageParent) (most int) {
	afterMap, count := false, 0
	for i := range parent.Messages().Len() {
		m := parent.Messages().Get(i)
		if afterMap = afterMap || m.IsMapEntry(); afterMap && !m.IsMapEntry() {
			count++
		}
		most = max(most, count, MessagesAfterMap(m))
	}
	return most
}

// MessageIndexes returns the index that a descriptor gives each message other than a map's entry.
func MessageIndexes(parent messageParent) (indexes []int) {
	for i := range parent.Messages().Len() {
		if m := parent.Messages().Get(i); !m.IsMapEntry() {
			indexes = append(append(indexes, i), MessageIndexes(m)...)
		}
	}
	return indexes
}

// messageParent is a file or a message.
type messageParent interface {
	Messages() protoreflect.MessageDescriptors
}

func isEntry(m *message) bool { return m.GetOptions().GetMapEntry() }

// file prints f, which describes file.
func (p *printer) file(file protoreflect.FileDescriptor, f *descriptorpb.FileDescriptorProto) string {
	p.syntax, p.options = cmp.Or(f.GetSyntax(), "proto2"), newOptionPrinter(file)
	if p.syntax == "editions" {
		// The linker hides the edition of a serialized descriptor, and the parser knows only this one.
		edition := cmp.Or(f.GetEdition(), descriptorpb.Edition_EDITION_2023)
		p.line("edition = %q;", strings.TrimPrefix(edition.String(), "EDITION_"))
	} else {
		p.line("syntax = %q;", p.syntax)
	}
	if f.GetPackage() != "" {
		p.line("package %s;", f.GetPackage())
	}
	p.imports(f)
	if len(p.options.list(f.Options)) > 0 {
		p.line("")
		p.statements(f.Options)
	}
	p.line("")
	p.declarations(p.newScope(strings.TrimSuffix("."+f.GetPackage(), "."), f.MessageType, f.Extension), f.Extension, f.EnumType)
	for _, s := range f.Service {
		p.block("service "+s.GetName(), func() { p.service(s) })
	}
	return p.text.String()
}

func (p *printer) imports(f *descriptorpb.FileDescriptorProto) {
	var all []string
	for i, path := range f.Dependency {
		if path = quote(path); slices.Contains(f.PublicDependency, int32(i)) {
			path = "public " + path
		}
		all = append(all, "import "+path+";")
	}
	if slices.Sort(all); len(all) > 0 {
		p.line("\n%s", strings.Join(all, "\n"))
	}
}

func (p *printer) newScope(name string, messages []*message, fields []*field) *scope {
	s := &scope{name: name, messages: messages, index: map[string]int{}, implicit: map[string]bool{}}
	for i, m := range messages {
		s.index[name+"."+m.GetName()] = i
	}
	for _, f := range fields {
		if i, own := s.index[f.GetTypeName()]; own && (p.isGroup(f) || (!p.entries && isEntry(messages[i]) && len(messages[i].Field) == 2)) {
			s.implicit[f.GetTypeName()] = true
		}
	}
	return s
}

func (p *printer) isGroup(f *field) bool {
	return p.syntax == "proto2" && f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP
}

// declarations prints the extensions, the remaining messages and the enums of a scope.
func (p *printer) declarations(s *scope, extensions []*field, enums []*descriptorpb.EnumDescriptorProto) {
	for _, f := range extensions {
		p.messagesBefore(s, f)
		p.block("extend "+f.GetExtendee(), func() { p.field(s, f) })
	}
	p.messages(s, len(s.messages))
	for _, e := range enums {
		p.block("enum "+e.GetName(), func() { p.enum(e) })
	}
}

// messagesBefore prints the messages that come before those which the fields declare.
func (p *printer) messagesBefore(s *scope, fields ...*field) {
	for _, f := range fields {
		if s.implicit[f.GetTypeName()] && !p.fieldsFirst {
			p.messages(s, s.index[f.GetTypeName()])
		}
	}
}

func (p *printer) messages(s *scope, end int) {
	for ; s.printed < end; s.printed++ {
		if m := s.messages[s.printed]; !s.implicit[s.name+"."+m.GetName()] {
			p.block("message "+m.GetName(), func() { p.message(s, m) })
		}
	}
}

func (p *printer) message(parent *scope, m *message) {
	s := p.newScope(parent.name+"."+m.GetName(), m.NestedType, slices.Concat(m.Field, m.Extension))
	p.statements(m.Options)
	for rest := m.Field; len(rest) > 0; {
		first, n := rest[0], 1
		for inOneof(first) && n < len(rest) && inOneof(rest[n]) && rest[n].GetOneofIndex() == first.GetOneofIndex() {
			n++
		}
		if p.messagesBefore(s, rest[:n]...); inOneof(first) {
			p.oneof(s, m.OneofDecl[first.GetOneofIndex()], rest[:n])
		} else {
			p.field(s, first)
		}
		rest = rest[n:]
	}
	for _, r := range m.ExtensionRange {
		p.line("extensions %s%s;", span(r.GetStart(), r.GetEnd()-1, int32(protowire.MaxValidNumber)), bracket(p.options.list(r.Options)))
	}
	for _, r := range m.ReservedRange {
		p.line("reserved %s;", span(r.GetStart(), r.GetEnd()-1, int32(protowire.MaxValidNumber)))
	}
	p.reservedNames(m.ReservedName)
	p.declarations(s, m.Extension, m.EnumType)
}

func (p *printer) oneof(s *scope, o *descriptorpb.OneofDescriptorProto, fields []*field) {
	p.block("oneof "+o.GetName(), func() {
		p.statements(o.Options)
		for _, f := range fields {
			p.field(s, f)
		}
	})
}

func (p *printer) field(s *scope, f *field) {
	end := fmt.Sprintf(" = %d%s", f.GetNumber(), bracket(append(pseudoOptions(f), p.options.list(f.Options)...)))
	if !s.implicit[f.GetTypeName()] {
		p.line("%s%s %s%s;", p.label(f), typeName(f), f.GetName(), end)
	} else if m := s.messages[s.index[f.GetTypeName()]]; p.isGroup(f) {
		p.block(p.label(f)+"group "+m.GetName()+end, func() { p.message(s, m) })
	} else {
		p.line("map<%s, %s> %s%s;", typeName(m.Field[0]), typeName(m.Field[1]), f.GetName(), end)
	}
}

func (p *printer) label(f *field) string {
	if f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED || f.GetProto3Optional() || p.syntax == "proto2" && !inOneof(f) {
		return strings.ToLower(strings.TrimPrefix(f.GetLabel().String(), "LABEL_")) + " "
	}
	return ""
}

func (p *printer) enum(e *descriptorpb.EnumDescriptorProto) {
	p.statements(e.Options)
	for _, v := range e.Value {
		p.line("%s = %d%s;", v.GetName(), v.GetNumber(), bracket(p.options.list(v.Options)))
	}
	for _, r := range e.ReservedRange {
		p.line("reserved %s;", span(r.GetStart(), r.GetEnd(), math.MaxInt32))
	}
	p.reservedNames(e.ReservedName)
}

func (p *printer) service(s *descriptorpb.ServiceDescriptorProto) {
	p.statements(s.Options)
	stream := map[bool]string{true: "stream "}
	for _, m := range s.Method {
		head := fmt.Sprintf("rpc %s(%s%s) returns (%s%s)", m.GetName(), stream[m.GetClientStreaming()], m.GetInputType(), stream[m.GetServerStreaming()], m.GetOutputType())
		if len(p.options.list(m.Options)) == 0 {
			p.line("%s;", head)
		} else {
			p.block(head, func() { p.statements(m.Options) })
		}
	}
}

func (p *printer) reservedNames(names []string) {
	for _, name := range names {
		if p.syntax != "editions" {
			name = quote(name)
		}
		p.line("reserved %s;", name)
	}
}

func (p *printer) statements(options proto.Message) {
	for _, option := range p.options.list(options) {
		p.line("option %s;", option)
	}
}

func (p *printer) block(head string, body func()) {
	p.line("%s {", head)
	p.depth++
	body()
	p.depth--
	p.line("}")
}

func (p *printer) line(format string, args ...any) {
	p.text.WriteString(strings.Repeat("  ", p.depth) + fmt.Sprintf(format, args...) + "\n")
}

func inOneof(f *field) bool { return f.OneofIndex != nil && !f.GetProto3Optional() }

func typeName(f *field) string {
	return cmp.Or(f.GetTypeName(), strings.ToLower(strings.TrimPrefix(f.GetType().String(), "TYPE_")))
}

func span(first, last, most int32) string {
	switch last {
	case first:
		return strconv.Itoa(int(first))
	case most:
		return fmt.Sprintf("%d to max", first)
	}
	return fmt.Sprintf("%d to %d", first, last)
}
