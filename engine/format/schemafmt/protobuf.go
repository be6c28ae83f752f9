package schemafmt

import (
	"embed"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	// These packages register the files below google/protobuf.
	_ "google.golang.org/protobuf/types/known/anypb"
	_ "google.golang.org/protobuf/types/known/apipb"
	_ "google.golang.org/protobuf/types/known/durationpb"
	_ "google.golang.org/protobuf/types/known/emptypb"
	_ "google.golang.org/protobuf/types/known/fieldmaskpb"
	_ "google.golang.org/protobuf/types/known/structpb"
	_ "google.golang.org/protobuf/types/known/timestamppb"
	_ "google.golang.org/protobuf/types/known/wrapperspb"
)

// publicImportsMax limits the paths from a file through its public imports. The linker follows each
// path for each name, and a few files can form exponentially many.
const publicImportsMax = 2 * ImportsMax

// builtin declares the other types that serializers import without registering them.
//
//go:embed builtin
var builtin embed.FS

// protobufLinker compiles a file and its imports. It replaces protocompile.Compiler, whose package
// builds descriptors when the program starts.
type protobufLinker struct {
	texts      map[string]string
	files      map[string]linker.File         // nil while the file is being compiled
	paths      map[string]int                 // through each file's public imports
	extensions map[protoreflect.Name]bool     // declared in any of the files
	declared   map[protoreflect.FullName]bool // the map entries that are not implied by map<>
	symbols    linker.Symbols
	known      protoregistry.Files
}

// parseProtobuf also returns a function that gives the file's layout, which only records need.
func parseProtobuf(source Source) (protoreflect.FileDescriptor, func() *messageLayout, error) {
	if strings.TrimSpace(source.Text) == "" {
		return nil, nil, errors.New("the schema is empty")
	}
	declared := map[protoreflect.FullName]bool{}
	l := protobufLinker{
		texts: map[string]string{}, files: map[string]linker.File{}, paths: map[string]int{},
		extensions: map[protoreflect.Name]bool{}, declared: declared,
	}
	for _, imported := range source.Imports {
		l.texts[imported.Name] = imported.Text
	}
	name := "schema"
	for l.texts[name] != "" {
		name += "_"
	}
	file, err := l.compile(name, source.Text)
	return file, sync.OnceValue(func() *messageLayout { return newFileLayout(file, declared) }), err
}

func (l *protobufLinker) compile(name, text string) (linker.File, error) {
	if serialized, ok := serializedDescriptor(text); ok {
		return l.compileDescriptor(name, serialized)
	}
	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse(name, strings.NewReader(text), handler)
	if err != nil {
		return nil, err
	}
	marked := map[ast.Node]bool{}
	removeEntryOptions(tree.Decls, marked)
	parsed, err := parser.ResultFromAST(tree, true, handler)
	if err != nil {
		return nil, err
	}
	imports, err := l.prepare(parsed.FileDescriptorProto())
	if err != nil {
		return nil, err
	}
	entries := findMapEntries(parsed, marked)
	defer l.hideUndefinedOptions(parsed.FileDescriptorProto())()
	file, err := linker.Link(parsed, imports, &l.symbols, handler)
	if err != nil {
		return nil, err
	}
	if _, err := options.InterpretOptions(file, handler); err != nil {
		return nil, err
	}
	if err := l.markMapEntries(file.FileDescriptorProto(), entries); err != nil {
		return nil, err
	}
	if err := file.ValidateOptions(handler, &l.symbols); err != nil {
		return nil, err
	}
	if strings.Contains(text, strings.TrimSpace(IndexedMapsComment)) {
		l.declareAllEntries(file)
	}
	file.RemoveAST()
	return file, handler.Error()
}

func (l *protobufLinker) compileDescriptor(name string, serialized []byte) (linker.File, error) {
	descriptor := &descriptorpb.FileDescriptorProto{}
	if err := proto.Unmarshal(serialized, descriptor); err != nil {
		return nil, err
	}
	descriptor.Name, descriptor.SourceCodeInfo = &name, nil
	imports, err := l.prepare(descriptor)
	if err != nil {
		return nil, err
	}
	file, err := protodesc.NewFile(descriptor, &l.known)
	if err != nil {
		return nil, err
	}
	l.declareAllEntries(file)
	return linker.NewFile(file, imports)
}

// prepare checks the limits that must hold before a file is linked, and returns its imports.
func (l *protobufLinker) prepare(file *descriptorpb.FileDescriptorProto) (linker.Files, error) {
	err := walk.DescriptorProtos(file, func(name protoreflect.FullName, element proto.Message) error {
		if field, ok := element.(*descriptorpb.FieldDescriptorProto); ok && field.Extendee != nil {
			l.extensions[name.Name()] = true
		}
		return checkName(string(name))
	})
	if err != nil {
		return nil, err
	}
	var imports linker.Files
	paths := 0
	for _, name := range file.Dependency {
		imported, err := l.load(name)
		if err != nil {
			return nil, err
		}
		if paths += l.paths[name]; paths > publicImportsMax {
			return nil, fmt.Errorf("%q reaches more than %d public imports", file.GetName(), publicImportsMax)
		}
		imports = append(imports, imported)
	}
	return imports, nil
}

// hideUndefinedOptions removes the custom options that no file declares, and returns a function
// that puts them back as uninterpreted options. protoc refuses them, but registries do not.
func (l *protobufLinker) hideUndefinedOptions(file *descriptorpb.FileDescriptorProto) (restore func()) {
	hidden := map[proto.Message][]protoreflect.Value{}
	hide := func(_ protoreflect.FullName, element proto.Message) error {
		m := element.ProtoReflect()
		if !m.Has(m.Descriptor().Fields().ByName("options")) {
			return nil
		}
		list, kept := uninterpretedOptions(m), 0
		for i := range list.Len() {
			option := list.Get(i)
			name := option.Message().Interface().(*descriptorpb.UninterpretedOption).GetName()[0]
			if name.GetIsExtension() && !l.extensions[protoreflect.FullName(name.GetNamePart()).Name()] {
				hidden[element] = append(hidden[element], option)
			} else {
				list.Set(kept, option)
				kept++
			}
		}
		list.Truncate(kept)
		return nil
	}
	_, _ = hide("", file), walk.DescriptorProtos(file, hide) // hide does not fail
	return func() {
		for element, values := range hidden {
			for _, option := range values {
				uninterpretedOptions(element.ProtoReflect()).Append(option)
			}
		}
	}
}

func uninterpretedOptions(element protoreflect.Message) protoreflect.List {
	m := element.Mutable(element.Descriptor().Fields().ByName("options")).Message()
	return m.Mutable(m.Descriptor().Fields().ByName("uninterpreted_option")).List()
}

// load returns an imported file, and compiles it on first use.
func (l *protobufLinker) load(name string) (linker.File, error) {
	if file, seen := l.files[name]; file != nil {
		return file, nil
	} else if seen {
		return nil, fmt.Errorf("the imports of %q form a cycle", name)
	}
	l.files[name] = nil
	file, err := l.find(name)
	if err != nil {
		return nil, err
	}
	l.files[name] = file
	for i := range file.Imports().Len() {
		if imported := file.Imports().Get(i); imported.IsPublic {
			l.paths[name] += 1 + l.paths[imported.Path()]
		}
	}
	return file, l.known.RegisterFile(file)
}

func (l *protobufLinker) find(name string) (linker.File, error) {
	if file, err := protoregistry.GlobalFiles.FindFileByPath(name); err == nil && strings.HasPrefix(name, "google/protobuf/") {
		return linker.NewFileRecursive(file)
	}
	if text, ok := l.texts[name]; ok {
		return l.compile(name, text)
	}
	if text, err := builtin.ReadFile("builtin/" + name); err == nil {
		return l.compile(name, string(text))
	}
	return nil, fmt.Errorf("the import %q is not among the schema's references", name)
}

// serializedDescriptor decodes base64. No .proto file is valid base64, because each statement has
// a semicolon or a brace.
func serializedDescriptor(text string) ([]byte, bool) {
	if strings.ContainsAny(text, ";{") {
		return nil, false
	}
	serialized, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	return serialized, err == nil
}

func countProtobufTokens(text string) (int, error) {
	serialized, ok := serializedDescriptor(text)
	if !ok {
		return countTokens(text)
	}
	var count protobufCount
	if err := count.add((&descriptorpb.FileDescriptorProto{}).ProtoReflect().Descriptor(), serialized, 0); err != nil {
		return 0, fmt.Errorf("the schema is neither a .proto file nor a FileDescriptorProto in base64: %w", err)
	}
	return count.messages + count.values, nil
}
