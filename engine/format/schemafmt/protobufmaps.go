package schemafmt

import (
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Confluent's Java library prints a map as it stands in a descriptor (ProtobufSchema.toMessage):
//
//	repeated .plant.Tanks.LevelsEntry levels = 2;
//	message LevelsEntry { option map_entry = true; string key = 1; int32 value = 2; }
//
// Like protoc, the compiler refuses that option. So the option is removed from the syntax tree, and
// set in the descriptor after compiling. The result is the descriptor of map<string, int32>.

// IndexedMapsComment ends a .proto file whose map<> fields take a message index, because it was
// printed from a descriptor. Unlike entry messages, a comment suits every parser and earlier
// releases.
const IndexedMapsComment = "\n// Map fields take a message index.\n"

// declareAllEntries makes all map entries of a file take a message index.
func (l *protobufLinker) declareAllEntries(file protoreflect.FileDescriptor) {
	_ = walk.Descriptors(file, func(element protoreflect.Descriptor) error {
		if message, ok := element.(protoreflect.MessageDescriptor); ok && message.IsMapEntry() {
			l.declared[message.FullName()] = true
		}
		return nil // so the walk does not fail
	})
}

// mapEntries holds the entry messages that a text declares, by their full names.
type mapEntries map[protoreflect.FullName]*descriptorpb.DescriptorProto

// removeEntryOptions removes map_entry from the messages among the declarations, and adds those in
// which it was true to marked.
func removeEntryOptions[T ast.Node](declarations []T, marked map[ast.Node]bool) {
	for _, declaration := range declarations {
		message, ok := ast.Node(declaration).(*ast.MessageNode)
		if !ok {
			continue
		}
		message.Decls = slices.DeleteFunc(message.Decls, func(element ast.MessageElement) bool {
			option, ok := element.(*ast.OptionNode)
			if !ok || len(option.Name.Parts) != 1 || option.Name.Parts[0].Value() != "map_entry" {
				return false
			}
			value, _ := option.Val.Value().(ast.Identifier)
			marked[message] = value == "true"
			return value == "true" || value == "false"
		})
		removeEntryOptions(message.Decls, marked)
	}
}

// findMapEntries returns the marked messages that are the type of a repeated field beside them, and
// gives them the names that protoc derives. Java derives "labelsEntry" from a text with map<>. Other
// marked messages stay ordinary messages, which have the same encoding.
func findMapEntries(parsed parser.Result, marked map[ast.Node]bool) mapEntries {
	entries := mapEntries{}
	_ = walk.DescriptorProtos(parsed.FileDescriptorProto(), func(name protoreflect.FullName, element proto.Message) error {
		parent, _ := element.(*descriptorpb.DescriptorProto)
		unused := map[protoreflect.Name]*descriptorpb.DescriptorProto{}
		for _, nested := range parent.GetNestedType() {
			if marked[parsed.MessageNode(nested)] {
				unused[protoreflect.Name(nested.GetName())] = nested
			}
		}
		for _, field := range parent.GetField() {
			short := protoreflect.FullName(field.GetTypeName()).Name()
			entry, full := unused[short], "."+string(name.Append(short))
			names := full == field.GetTypeName() || strings.HasSuffix(full, "."+field.GetTypeName())
			if entry == nil || !names || field.GetLabel() != descriptorpb.FieldDescriptorProto_LABEL_REPEATED {
				continue
			}
			delete(unused, short)
			derived := name.Append(entryName(field.GetName()))
			entry.Name, field.TypeName = proto.String(string(derived.Name())), proto.String("."+string(derived))
			entries[derived] = entry
		}
		return nil // so the walk does not fail
	})
	return entries
}

func entryName(field string) protoreflect.Name {
	var name strings.Builder
	for word := range strings.SplitSeq(field, "_") {
		if word != "" {
			name.WriteString(strings.ToUpper(word[:1]) + word[1:])
		}
	}
	return protoreflect.Name(name.String() + "Entry")
}

// markMapEntries turns the entries of a compiled file into map entries.
func (l *protobufLinker) markMapEntries(file *descriptorpb.FileDescriptorProto, entries mapEntries) error {
	if len(entries) == 0 {
		return nil
	}
	for name, entry := range entries {
		if entry.Options == nil {
			entry.Options = &descriptorpb.MessageOptions{}
		}
		entry.Options.MapEntry, l.declared[name] = proto.Bool(true), true
	}
	// The compiler checks the rules for maps only for map<>.
	if _, err := protodesc.NewFile(file, &l.known); err != nil {
		return fmt.Errorf("in a file with the option map_entry: %w", err)
	}
	return nil
}
