package canonical

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// EquivalentProtobuf returns the same text for files that clients treat as one schema. It is only for
// comparisons, so its form may change. In addition to what Protobuf ignores, it ignores:
//
//   - the position of oneofs, which Java prints after the other fields;
//   - whether an optional field is spelled as its synthetic oneof;
//   - with normalize, the order of fields, enum values, extensions and reserved numbers and names,
//     like Confluent's ProtobufSchemaUtils.toNormalizedString.
//
// Without normalize, the position of a map field among nested messages counts, because it decides
// their indexes.
func EquivalentProtobuf(file protoreflect.FileDescriptor, normalize bool) string {
	f := protodesc.ToFileDescriptorProto(file)
	o := &ordering{normalize: normalize, proto3: f.GetSyntax() == "proto3"}
	o.scope(f.MessageType, f.EnumType, f.Extension)
	return (&printer{fieldsFirst: true}).file(file, f) + o.indexes.String()
}

// ordering sorts the parts of a descriptor.
type ordering struct {
	normalize, proto3 bool
	indexes           strings.Builder // of the messages
}

func (o *ordering) scope(messages []*message, enums []*descriptorpb.EnumDescriptorProto, extensions []*field) {
	for i, m := range messages {
		if isEntry(m) {
			continue
		}
		if !o.normalize {
			fmt.Fprintf(&o.indexes, "// %s %d\n", m.GetName(), i)
		}
		o.message(m)
	}
	if !o.normalize {
		return
	}
	slices.SortFunc(extensions, func(a, b *field) int {
		return cmp.Or(strings.Compare(a.GetExtendee(), b.GetExtendee()), byNumber(a, b))
	})
	for _, e := range enums {
		slices.SortFunc(e.Value, func(a, b *descriptorpb.EnumValueDescriptorProto) int {
			return cmp.Or(cmp.Compare(a.GetNumber(), b.GetNumber()), strings.Compare(a.GetName(), b.GetName()))
		})
		slices.SortFunc(e.ReservedRange, byStart)
		slices.Sort(e.ReservedName)
	}
}

func (o *ordering) message(m *message) {
	members := map[int32]int{}
	for _, f := range m.Field {
		members[oneofIndex(f)]++
	}
	for _, f := range m.Field {
		if i := oneofIndex(f); o.proto3 && i >= 0 && members[i] == 1 && m.OneofDecl[i].GetName() == "_"+f.GetName() {
			f.Proto3Optional = new(true)
		}
	}
	if o.normalize {
		slices.SortFunc(m.Field, byNumber)
		slices.SortFunc(m.ExtensionRange, byStart)
		slices.SortFunc(m.ReservedRange, byStart)
		slices.Sort(m.ReservedName)
	} else {
		slices.SortStableFunc(m.Field, func(a, b *field) int { return cmp.Compare(oneofIndex(a), oneofIndex(b)) })
	}
	o.scope(m.NestedType, m.EnumType, m.Extension)
}

// oneofIndex returns -1 for a field outside a oneof.
func oneofIndex(f *field) int32 {
	if !inOneof(f) {
		return -1
	}
	return f.GetOneofIndex()
}

func byNumber(a, b *field) int { return cmp.Compare(a.GetNumber(), b.GetNumber()) }

func byStart[R interface{ GetStart() int32 }](a, b R) int {
	return cmp.Compare(a.GetStart(), b.GetStart())
}
