package canonical

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
)

// The texts of this file are equal if Confluent's registry takes two schemas for the same. They are
// only compared, and never stored, so their form may change.

// EquivalentJSON is like JSON, and also ignores how a number is spelled. Java reads a schema's
// numbers as BigDecimal, so it prints 1e3 as 1E+3 and 0.0000001 as 1E-7, but keeps 1.50.
func EquivalentJSON(text string) string {
	return rewrite(text, func(document any) any { return respell(document, asBigDecimal) })
}

// EquivalentAvro returns what Java's parser keeps of a schema: the root type, and the definitions of
// the named types that it uses. So it does not matter which text defines a type. The rules are those
// of Schema.parse and Schema.equals in Avro 1.12, and of Confluent's AvroSchema.equivalent:
//
//   - Documentation, defaults and custom attributes count, also those of an invalid logical type.
//   - A reserved attribute does not count where it has no meaning, such as the doc of a primitive.
//   - Aliases are a set, and "ascending" is the same as no order.
//   - With normalize, a default has its field's type, so that 0 equals 0.0, and an empty doc of a
//     named type does not count.
func EquivalentAvro(text string, imports []string, normalize bool) string {
	r := avroReader{normalize: normalize, types: map[string]object{}}
	for _, imported := range imports {
		if document, ok := decode(imported); ok {
			r.read(document, "")
		}
	}
	return rewrite(text, func(document any) any {
		root, used := r.read(document, ""), object{}
		r.collect(root, used)
		return []any{root, used}
	})
}

type object = map[string]any

// avroReader replaces each definition of a named type with its full name.
type avroReader struct {
	normalize bool
	types     map[string]object // by full name
}

func (r *avroReader) read(document any, namespace string) any {
	switch t := document.(type) {
	case string:
		name := qualify(t, namespace)
		if isAvroPrimitive(t) || r.types[name] == nil && r.types[t] != nil {
			return t
		}
		return strings.TrimPrefix(name, ".")
	case []any:
		for i := range t {
			t[i] = r.read(t[i], namespace)
		}
	case object:
		return r.readObject(t, namespace)
	}
	return document
}

func (r *avroReader) readObject(t object, namespace string) any {
	kept := attributes(t, "doc", "fields", "items", "name", "namespace", "size", "symbols", "values", "aliases")
	switch kind, _ := t["type"].(string); {
	case kind == "record" || kind == "error" || kind == "enum" || kind == "fixed":
		return r.define(t, kept, namespace)
	case kind == "array":
		kept["items"] = r.read(t["items"], namespace)
	case kind == "map":
		kept["values"] = r.read(t["values"], namespace)
	case kind == "":
		return t
	case len(kept) == 1 || !isAvroPrimitive(kind): // a reference has no attributes
		return r.read(kind, namespace)
	}
	return kept
}

// define completes the attributes that are kept of a named type, and returns its name.
func (r *avroReader) define(t, kept object, namespace string) any {
	if own, ok := t["namespace"].(string); ok {
		namespace = own
	}
	name, _ := t["name"].(string)
	name = strings.TrimPrefix(qualify(name, namespace), ".")
	namespace = name[:max(strings.LastIndexByte(name, '.'), 0)]
	if len(namespace) > namespaceBytesMax || r.types[name] != nil { // the schema is invalid
		return t
	}
	r.types[name] = kept
	if doc, ok := t["doc"].(string); ok && (doc != "" || !r.normalize) {
		kept["doc"] = doc
	}
	keepAliases(kept, t, namespace)
	switch t["type"] {
	case "enum":
		kept["symbols"] = t["symbols"]
	case "fixed":
		kept["size"] = t["size"]
	default:
		fields, _ := t["fields"].([]any)
		for i, field := range fields {
			if field, ok := field.(object); ok {
				fields[i] = r.readField(field, namespace)
			}
		}
		kept["fields"] = fields
	}
	return name
}

func (r *avroReader) readField(field object, namespace string) object {
	kept := attributes(field, "type", "doc", "order", "aliases")
	kept["type"] = r.read(field["type"], namespace)
	if doc, ok := field["doc"].(string); ok {
		kept["doc"] = doc
	}
	if order, ok := field["order"].(string); ok && !strings.EqualFold(order, "ascending") {
		kept["order"] = strings.ToLower(order)
	}
	keepAliases(kept, field, "")
	kind := kindOf(kept["type"])
	if text, ok := kept["default"].(string); ok && (kind == "float" || kind == "double") {
		kept["default"] = asFloat(text, 64, text)
	}
	return kept
}

// collect adds the definitions that a type uses, and normalizes their defaults.
func (r *avroReader) collect(t any, used object) {
	switch t := t.(type) {
	case string:
		if definition := r.types[t]; definition != nil && used[t] == nil {
			used[t] = definition
			r.collect(definition["fields"], used)
		}
	case []any: // a union, or fields
		for _, item := range t {
			r.collect(item, used)
		}
	case object:
		if _, isField := t["name"]; isField {
			if value, ok := t["default"]; ok && r.normalize {
				t["default"] = r.typed(value, t["type"])
			}
			r.collect(t["type"], used)
		} else {
			r.collect(t["items"], used)
			r.collect(t["values"], used)
		}
	}
}

// typed converts the numbers of a default that have a floating-point type.
func (r *avroReader) typed(value, t any) any {
	if branches, ok := t.([]any); ok && len(branches) > 0 {
		t = branches[0]
	}
	inner, _ := t.(object)
	switch value := value.(type) {
	case json.Number:
		if bits := map[string]int{"float": 32, "double": 64}[kindOf(t)]; bits > 0 {
			return asFloat(string(value), bits, value)
		}
	case []any:
		for i := range value {
			value[i] = r.typed(value[i], inner["items"])
		}
	case object:
		for name := range value {
			value[name] = r.typed(value[name], r.memberType(t, name))
		}
	}
	return value
}

// memberType returns the type of a member of a map or a record, or nil.
func (r *avroReader) memberType(t any, name string) any {
	if t, ok := t.(object); ok {
		return t["values"]
	}
	fields, _ := r.types[kindOf(t)]["fields"].([]any)
	for _, field := range fields {
		if field, _ := field.(object); field["name"] == name {
			return field["type"]
		}
	}
	return nil
}

// attributes returns the members of a type or field without the named ones. Java reads a number
// with a fraction or an exponent as a double.
func attributes(from object, omitted ...string) object {
	kept := object{}
	for name, value := range from {
		if !slices.Contains(omitted, name) {
			kept[name] = respell(value, asJavaNumber)
		}
	}
	return kept
}

func keepAliases(kept, from object, namespace string) {
	var names []string
	aliases, _ := from["aliases"].([]any)
	for _, alias := range aliases {
		name, _ := alias.(string)
		names = append(names, strings.TrimPrefix(qualify(name, namespace), "."))
	}
	if slices.Sort(names); names != nil {
		kept["aliases"] = slices.Compact(names)
	}
}

// kindOf returns a type's name, or its attribute "type". It is empty for a union.
func kindOf(t any) string {
	if attributes, ok := t.(object); ok {
		t = attributes["type"]
	}
	kind, _ := t.(string)
	return kind
}

// respell replaces every number within a value.
func respell(value any, spelling func(json.Number) any) any {
	switch value := value.(type) {
	case json.Number:
		return spelling(value)
	case []any:
		for i := range value {
			value[i] = respell(value[i], spelling)
		}
	case object:
		for name := range value {
			value[name] = respell(value[name], spelling)
		}
	}
	return value
}

func asJavaNumber(n json.Number) any {
	if strings.ContainsAny(string(n), ".eE") {
		return asFloat(string(n), 64, n)
	}
	return n
}

// asFloat returns a number with an exponent, which no integer has, or else the fallback.
func asFloat(text string, bits int, fallback any) any {
	f, err := strconv.ParseFloat(text, bits)
	if err != nil || math.IsNaN(f) || math.IsInf(f, 0) {
		return fallback
	}
	return json.Number(strconv.FormatFloat(f, 'e', -1, bits))
}

// asBigDecimal writes a number as its digits and a power of ten.
func asBigDecimal(n json.Number) any {
	significand, power, hasPower := strings.Cut(strings.ToLower(string(n)), "e")
	exponent, err := strconv.ParseInt(power, 10, 32)
	if hasPower && err != nil {
		return n
	}
	whole, fraction, _ := strings.Cut(significand, ".")
	digits := strings.TrimLeft(whole+fraction, "-0")
	if digits == "" {
		digits = "0"
	} else if whole[0] == '-' {
		digits = "-" + digits
	}
	return json.Number(digits + "e" + strconv.FormatInt(exponent-int64(len(fraction)), 10))
}
