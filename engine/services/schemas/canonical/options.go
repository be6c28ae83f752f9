package canonical

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// optionDepthMax limits the nesting of an option's value.
const optionDepthMax = 100

// optionPrinter prints Protobuf's options. Package prototext is of no use for that, because its
// output is deliberately unstable.
type optionPrinter struct {
	extensions protoregistry.Types
	files      map[string]bool
}

type container interface {
	Messages() protoreflect.MessageDescriptors
	Extensions() protoreflect.ExtensionDescriptors
}

func newOptionPrinter(file protoreflect.FileDescriptor) *optionPrinter {
	o := &optionPrinter{files: map[string]bool{}}
	o.addFile(file)
	return o
}

func (o *optionPrinter) addFile(file protoreflect.FileDescriptor) {
	if o.files[file.Path()] {
		return
	}
	o.files[file.Path()] = true
	o.addExtensions(file)
	for i := range file.Imports().Len() {
		o.addFile(file.Imports().Get(i).FileDescriptor)
	}
}

func (o *optionPrinter) addExtensions(c container) {
	for i := range c.Extensions().Len() {
		_ = o.extensions.RegisterExtension(dynamicpb.NewExtensionType(c.Extensions().Get(i))) // in a conflict, the first one applies
	}
	for i := range c.Messages().Len() {
		o.addExtensions(c.Messages().Get(i))
	}
}

// list returns each option as "name = value". It omits the unknown fields of a serialized
// descriptor, which have no name.
func (o *optionPrinter) list(options proto.Message) []string {
	if !options.ProtoReflect().IsValid() {
		return nil
	}
	// In a serialized descriptor, custom options are still unknown fields.
	resolved := options.ProtoReflect().New().Interface()
	b, err := proto.MarshalOptions{AllowPartial: true}.Marshal(options)
	if err != nil || (proto.UnmarshalOptions{Resolver: &o.extensions, AllowPartial: true, RecursionLimit: optionDepthMax}).Unmarshal(b, resolved) != nil {
		resolved = options
	}
	all := members(resolved.ProtoReflect(), "(%s)", " = ")
	if holder, ok := resolved.(interface {
		GetUninterpretedOption() []*descriptorpb.UninterpretedOption
	}); ok {
		for _, u := range holder.GetUninterpretedOption() {
			all = append(all, undefinedOption(u))
		}
	}
	return all
}

// undefinedOption prints an option that no file defines.
func undefinedOption(u *descriptorpb.UninterpretedOption) string {
	var parts []string
	for _, part := range u.Name {
		if name := part.GetNamePart(); part.GetIsExtension() {
			parts = append(parts, "("+name+")")
		} else {
			parts = append(parts, name)
		}
	}
	value := u.GetIdentifierValue()
	if u.AggregateValue != nil {
		value = "{ " + u.GetAggregateValue() + " }"
	}
	for f, v := range u.ProtoReflect().Range {
		if !f.IsList() && f.Kind() != protoreflect.StringKind {
			value = literal(f, v)
		}
	}
	return strings.Join(parts, ".") + " = " + value
}

// members prints the fields of a message in the order of their names.
func members(m protoreflect.Message, extensionFormat, separator string) (all []string) {
	var fields []protoreflect.FieldDescriptor
	for f := range m.Range {
		if f.Name() != "uninterpreted_option" {
			fields = append(fields, f)
		}
	}
	slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int {
		return strings.Compare(string(a.FullName()), string(b.FullName()))
	})
	for _, f := range fields {
		name := f.TextName()
		if f.IsExtension() {
			name = fmt.Sprintf(extensionFormat, f.FullName())
		}
		for _, text := range values(f, m.Get(f)) {
			all = append(all, name+separator+text)
		}
	}
	return all
}

func values(f protoreflect.FieldDescriptor, v protoreflect.Value) (all []string) {
	switch {
	case f.IsMap():
		for key, item := range v.Map().Range {
			all = append(all, fmt.Sprintf("{ key: %s, value: %s }", literal(f.MapKey(), key.Value()), literal(f.MapValue(), item)))
		}
		slices.Sort(all)
	case f.IsList():
		for i := range v.List().Len() {
			all = append(all, literal(f, v.List().Get(i)))
		}
	default:
		all = append(all, literal(f, v))
	}
	return all
}

func literal(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch v := v.Interface().(type) {
	case protoreflect.Message:
		return "{ " + strings.Join(members(v, "[%s]", ": "), ", ") + " }"
	case string:
		return quote(v)
	case []byte:
		return quote(string(v))
	case protoreflect.EnumNumber:
		if named := f.Enum().Values().ByNumber(v); named != nil {
			return string(named.Name())
		}
	}
	return strings.ToLower(strings.TrimPrefix(v.String(), "+")) // Protobuf spells inf and nan
}

// pseudoOptions returns the attributes of a field that are written like options.
func pseudoOptions(f *field) (all []string) {
	switch text := f.GetDefaultValue(); {
	case f.DefaultValue == nil:
	case f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_STRING:
		all = append(all, "default = "+quote(text))
	case f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_BYTES: // already escaped
		all = append(all, `default = "`+text+`"`)
	default:
		all = append(all, "default = "+text)
	}
	if f.JsonName != nil && f.Extendee == nil && f.GetJsonName() != jsonName(f.GetName()) {
		all = append(all, "json_name = "+quote(f.GetJsonName()))
	}
	return all
}

func jsonName(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

func bracket(options []string) string {
	if len(options) == 0 {
		return ""
	}
	return " [" + strings.Join(options, ", ") + "]"
}

// quote returns a string literal. Unlike strconv.Quote, it does not depend on the Unicode version.
func quote(text string) string {
	b, valid := []byte{'"'}, utf8.ValidString(text)
	for _, c := range []byte(text) {
		switch {
		case c == '"' || c == '\\':
			b = append(b, '\\', c)
		case c < ' ' || c == 0x7f || c >= utf8.RuneSelf && !valid:
			b = fmt.Appendf(b, `\%03o`, c)
		default:
			b = append(b, c)
		}
	}
	return string(append(b, '"'))
}
