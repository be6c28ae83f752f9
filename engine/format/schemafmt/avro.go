package schemafmt

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/avro"
)

// defaultProperty replaces "default" in the fields that the library sees. The library refuses a
// default of the wrong type, but registries accept one, so imported schemas have them.
const defaultProperty = "cairn.default"

// AvroType is an Avro type with its names resolved. A recursive type is a cycle of pointers.
type AvroType struct {
	// Kind is the name of a primitive type, or record, enum, array, map, union or fixed.
	Kind string
	// Name and Aliases are the full names of a record, an enum or a fixed.
	Name    string
	Aliases []string

	Fields      []AvroField
	Items       *AvroType // the items of an array, or the values of a map
	Branches    []*AvroType
	Symbols     []string
	EnumDefault string // empty if there is none
	Size        int

	// Logical is the logical type, or empty if it is unknown or invalid for Kind.
	Logical          string
	Precision, Scale int

	shape  uint64  // equal for records whose fields have the same names
	doubts []doubt // see findDoubts
}

// AvroField is a field of a record.
type AvroField struct {
	Name       string
	Aliases    []string
	Type       *AvroType
	HasDefault bool
	// Default is a JSON value with numbers as json.Number. It may not fit Type.
	Default any
}

// avroResolver builds the types of one schema.
type avroResolver struct {
	defaults []any // indexed by the values of defaultProperty
	named    map[string]*AvroType
	unions   []*AvroType
}

func parseAvro(source Source) (*AvroType, error) {
	r := avroResolver{named: map[string]*AvroType{}}
	document, err := combineAvro(source)
	if err != nil {
		return nil, err
	}
	if err := r.prepare(document); err != nil {
		return nil, err
	}
	text, err := json.Marshal(document)
	if err != nil {
		return nil, err
	}
	parsed, err := avro.Parse(string(text), avro.WithLaxNames(checkAvroName))
	if err != nil {
		return nil, err
	}
	node := parsed.Root()
	r.declare(node)
	root := r.resolve(node, "")
	for _, union := range r.unions {
		union.doubts = findDoubts(union.Branches)
	}
	if len(source.Imports) > 0 {
		root = root.Fields[len(root.Fields)-1].Type
	}
	return root, nil
}

// checkAvroName also allows hyphens, which other registries have accepted.
func checkAvroName(name string) error { return avro.JavaNaming(strings.ReplaceAll(name, "-", "_")) }

// combineAvro returns the schema's document. With imports, it returns a record whose fields are the
// imports and then the schema, so that each text is parsed once.
func combineAvro(source Source) (any, error) {
	root, err := parseDocument(source.Text)
	if err != nil || len(source.Imports) == 0 {
		return root, err
	}
	var fields []any
	seen := map[string]bool{}
	for i, imported := range source.Imports {
		if seen[imported.Text] {
			continue
		}
		seen[imported.Text] = true
		document, err := parseDocument(imported.Text)
		if err != nil {
			return nil, fmt.Errorf("reference %q: %w", imported.Name, err)
		}
		fields = append(fields, map[string]any{"name": "reference" + strconv.Itoa(i+1), "type": document})
	}
	fields = append(fields, map[string]any{"name": "schema", "type": root})
	return map[string]any{"type": "record", "name": "_schema_with_references", "fields": fields}, nil
}

// prepare limits the names in a document, and moves the defaults of its fields to r.defaults. It
// also rewrites what Java accepts and the library does not.
func (r *avroResolver) prepare(document any) error {
	children, _ := document.([]any)
	if object, ok := document.(map[string]any); ok {
		name, _ := object["name"].(string)
		namespace, _ := object["namespace"].(string)
		if err := checkName(namespace + name); err != nil {
			return err
		}
		prepareDecimal(object)
		fields, _ := object["fields"].([]any)
		for _, field := range fields {
			field, _ := field.(map[string]any)
			liftDecimal(field)
			dropRepeatedAliases(field)
			if order, ok := field["order"].(string); ok {
				field["order"] = strings.ToLower(order)
			}
			delete(field, defaultProperty)
			if value, ok := field["default"]; ok {
				delete(field, "default")
				field[defaultProperty] = len(r.defaults)
				r.defaults = append(r.defaults, value)
			}
		}
		children = []any{object["type"], object["items"], object["values"], fields}
	}
	for _, child := range children {
		if err := r.prepare(child); err != nil {
			return err
		}
	}
	return nil
}

// dropRepeatedAliases removes the aliases that repeat another one, or the field's name.
func dropRepeatedAliases(field map[string]any) {
	aliases, ok := field["aliases"].([]any)
	if !ok {
		return
	}
	name, _ := field["name"].(string)
	seen := map[string]bool{name: true}
	field["aliases"] = slices.DeleteFunc(aliases, func(alias any) bool {
		text, isText := alias.(string)
		repeated := isText && seen[text]
		seen[text] = true
		return repeated
	})
}

// declare allocates the named types, because a reference may come before the definition.
func (r *avroResolver) declare(node *avro.SchemaNode) {
	if definesName(node) {
		r.named[qualify(node.Name, node.Namespace)] = &AvroType{}
	}
	for i := range node.Fields {
		r.declare(&node.Fields[i].Type)
	}
	for i := range node.Branches {
		r.declare(&node.Branches[i])
	}
	for _, child := range []*avro.SchemaNode{node.Items, node.Values} {
		if child != nil {
			r.declare(child)
		}
	}
}

func (r *avroResolver) resolve(node *avro.SchemaNode, namespace string) *AvroType {
	t := &AvroType{Kind: node.Type}
	switch {
	case definesName(node):
		t = r.define(node)
	case node.Type == "array" && node.Items != nil:
		t.Items = r.resolve(node.Items, namespace)
	case node.Type == "map" && node.Values != nil:
		t.Items = r.resolve(node.Values, namespace)
	case node.Type == "union" && node.Branches != nil:
		for i := range node.Branches {
			t.Branches = append(t.Branches, r.resolve(&node.Branches[i], namespace))
		}
		r.unions = append(r.unions, t)
	case !isAvroPrimitive(node.Type):
		if t = cmp.Or(r.named[qualify(node.Type, namespace)], r.named[node.Type]); t == nil {
			panic(abort{fmt.Errorf("unknown type %q", node.Type)}) // the library has checked this
		}
		return t
	}
	if node.OkLogicalType() {
		t.Logical, t.Precision, t.Scale = node.LogicalType, node.Precision, node.Scale
	}
	return t
}

func (r *avroResolver) define(node *avro.SchemaNode) *AvroType {
	name := qualify(node.Name, node.Namespace)
	namespace := name[:max(strings.LastIndexByte(name, '.'), 0)]
	t := r.named[name]
	*t = AvroType{Kind: node.Type, Name: name, Symbols: node.Symbols, EnumDefault: node.EnumDefault, Size: node.Size}
	for _, alias := range node.Aliases {
		t.Aliases = append(t.Aliases, qualify(alias, namespace))
	}
	if t.Kind == "enum" || t.Kind == "fixed" {
		return t
	}
	t.Kind, t.Fields = "record", make([]AvroField, len(node.Fields))
	for i := range node.Fields {
		from, field := &node.Fields[i], &t.Fields[i]
		*field = AvroField{Name: from.Name, Aliases: from.Aliases, Type: r.resolve(&from.Type, namespace)}
		t.shape += uint64(crc32.ChecksumIEEE([]byte(field.Name)))
		if index, ok := from.Props[defaultProperty].(int64); ok {
			field.HasDefault, field.Default = true, r.defaults[index]
		}
	}
	return t
}

func definesName(node *avro.SchemaNode) bool {
	return node.Name != "" && (node.Type == "record" || node.Type == "error" || node.Type == "enum" || node.Type == "fixed")
}

func isAvroPrimitive(name string) bool {
	switch name {
	case "null", "boolean", "int", "long", "float", "double", "bytes", "string":
		return true
	}
	return false
}

// qualify returns the full name of a name that is used in a namespace.
func qualify(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}
