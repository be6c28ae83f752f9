// Package canonical rewrites schemas so that two spellings of one schema become the same text.
// Unlike Avro's Parsing Canonical Form, it keeps defaults, documentation and custom attributes.
//
// GUIDs are derived from these texts, so their form must not change. The package is pure.
package canonical

import (
	"bytes"
	"encoding/json"
	"strings"
)

// Compact removes the white space from JSON. Like JSON and Avro, it returns any other text as it is.
func Compact(text string) string {
	var b bytes.Buffer
	if json.Compact(&b, []byte(text)) != nil {
		return text
	}
	return b.String()
}

// JSON is like Compact, and also sorts the members of objects.
func JSON(text string) string { return rewrite(text, func(document any) any { return document }) }

// Avro is like JSON, and also qualifies all names and writes {"type":"int"} as "int". The result
// identifies the schema, but cannot replace it: names without a namespace are not marked as such.
func Avro(text string) string {
	return rewrite(text, func(document any) any { return avroType(document, "") })
}

func decode(text string) (document any, ok bool) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	ok = decoder.Decode(&document) == nil && strings.TrimSpace(text[decoder.InputOffset():]) == ""
	return document, ok
}

func rewrite(text string, change func(any) any) string {
	document, ok := decode(text)
	if !ok {
		return text
	}
	var b strings.Builder
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if encoder.Encode(change(document)) != nil {
		return text
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// namespaceBytesMax keeps a long namespace from being copied into every name. No valid one is longer.
const namespaceBytesMax = 512

func avroType(document any, namespace string) any {
	switch t := document.(type) {
	case string:
		if isAvroPrimitive(t) {
			return t
		}
		return qualify(t, namespace)
	case []any:
		for i := range t {
			t[i] = avroType(t[i], namespace)
		}
	case map[string]any:
		switch kind, _ := t["type"].(string); {
		case kind == "record" || kind == "error" || kind == "enum" || kind == "fixed":
			avroDefinition(t, namespace)
		case kind == "array":
			t["items"] = avroType(t["items"], namespace)
		case kind == "map":
			t["values"] = avroType(t["values"], namespace)
		case kind != "" && (len(t) == 1 || len(t) == 2 && t["name"] != nil): // Avro ignores such a name
			return avroType(kind, namespace)
		}
	}
	return document
}

func avroDefinition(t map[string]any, namespace string) {
	if own, ok := t["namespace"].(string); ok {
		namespace = own
		delete(t, "namespace")
	}
	name, _ := t["name"].(string)
	name = qualify(name, namespace)
	t["name"], namespace = name, name[:max(strings.LastIndexByte(name, '.'), 0)]
	if len(namespace) > namespaceBytesMax {
		return
	}
	fields, _ := t["fields"].([]any)
	for _, field := range fields {
		if field, ok := field.(map[string]any); ok {
			field["type"] = avroType(field["type"], namespace)
		}
	}
}

func isAvroPrimitive(name string) bool {
	switch name {
	case "null", "boolean", "int", "long", "float", "double", "bytes", "string":
		return true
	}
	return false
}

func qualify(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}
