// Package schemafmt parses Avro, Protobuf and JSON Schema, and converts the records that Confluent's
// serializers write to and from JSON. The schema registry, the API, transforms, links and the
// command line share it.
//
// Schemas and records are untrusted: the time and memory spent on them are bounded. The package
// does no I/O and starts no goroutine, so a schema can refer only to the imports that come with it.
package schemafmt

import (
	"cmp"
	"fmt"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Format is a schema language, named as in the REST API of a schema registry.
type Format string

// The formats. An empty Format means Avro.
const (
	Avro     Format = "AVRO"
	Protobuf Format = "PROTOBUF"
	JSON     Format = "JSON"
)

// Source is the text of a schema and of the schemas that it references.
type Source struct {
	Format Format `json:"format"`
	// Text is JSON, a .proto file, or a FileDescriptorProto in base64.
	Text string `json:"text"`
	// Imports has the direct and indirect references, each after those that it depends on.
	Imports []Import `json:"imports,omitempty"`
}

// Import is a referenced schema, under the name of the reference.
type Import struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

// Schema is a parsed schema. It is safe for concurrent use.
type Schema struct {
	format      Format
	memoryBytes int // an estimate
	avro        *AvroType
	protobuf    protoreflect.FileDescriptor
	lazyLayout  *func() *messageLayout // of protobuf; a pointer keeps Schema comparable, as released
	json        *jsonSchema
}

// Parse checks a schema against the limits and the rules of its format.
func Parse(source Source) (_ *Schema, err error) {
	defer contain(&err)
	s := &Schema{format: cmp.Or(source.Format, Avro)}
	if s.memoryBytes, err = measure(source); err != nil {
		return nil, err
	}
	switch s.format {
	case Avro:
		s.avro, err = parseAvro(source)
	case Protobuf:
		s.lazyLayout = new(func() *messageLayout)
		s.protobuf, *s.lazyLayout, err = parseProtobuf(source)
	case JSON:
		s.json, err = parseJSONSchema(source)
	default:
		err = fmt.Errorf("unknown schema type %.40q: use AVRO, PROTOBUF or JSON", s.format)
	}
	if err != nil {
		return nil, fmt.Errorf("%.1000s", err.Error())
	}
	return s, nil
}

// Format returns the schema's format.
func (s *Schema) Format() Format { return s.format }

// Avro returns the top-level type, or nil for another format. Callers must not change it.
func (s *Schema) Avro() *AvroType { return s.avro }

// Protobuf returns the linked file, or nil for another format.
func (s *Schema) Protobuf() protoreflect.FileDescriptor { return s.protobuf }

// JSONSchema returns the compiled schema, or nil for another format. It is for inspection only:
// Encode validates within limits.
func (s *Schema) JSONSchema() *jsonschema.Schema {
	if s.json == nil {
		return nil
	}
	return s.json.compiled
}

// abort is the value of a panic that ends a library's recursion from a callback.
type abort struct{ err error }

// contain turns a panic into an error, so that a library's bug on unusual input fails only that
// input. It must be deferred directly.
func contain(err *error) {
	switch cause := recover().(type) {
	case nil:
	case abort:
		*err = cause.err
	default:
		*err = fmt.Errorf("%w: %v", errInternal, cause)
	}
}

func (s *Schema) layout() *messageLayout { return (*s.lazyLayout)() }
