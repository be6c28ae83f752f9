package services_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// jsonSchema is the part of a schema that a TypeScript type can express.
type jsonSchema struct {
	Ref                  string `json:"$ref"`
	Type                 any
	Enum                 []string
	Items                *jsonSchema
	AnyOf, OneOf         []*jsonSchema
	Required             []string
	Properties           map[string]*jsonSchema
	AdditionalProperties any
}

type typedContent map[string]struct{ Schema *jsonSchema }

type typedRoute struct {
	Parameters []struct {
		Name, In string
		Required bool
		Schema   *jsonSchema
	}
	RequestBody struct {
		Required bool
		Content  typedContent
	}
	Responses map[string]struct{ Content typedContent }
}

func (s *jsonSchema) typeScript() string {
	var union []string
	switch {
	case s.Ref != "":
		return s.Ref[strings.LastIndex(s.Ref, "/")+1:]
	case s.Enum != nil && s.Items == nil:
		for _, value := range s.Enum {
			union = append(union, strconv.Quote(value))
		}
	case s.AnyOf != nil || s.OneOf != nil:
		for _, option := range slices.Concat(s.AnyOf, s.OneOf) {
			union = append(union, option.typeScript())
		}
	default:
		for _, name := range strings.Fields(strings.Trim(fmt.Sprint(s.Type), "[]")) { // one name, or a list
			union = append(union, s.typeNamed(name))
		}
	}
	return strings.Join(union, " | ")
}

func (s *jsonSchema) typeNamed(name string) string {
	switch name {
	case "integer":
		return "number"
	case "number", "string", "boolean", "null":
		return name
	case "array":
		return "Array<" + s.Items.typeScript() + ">"
	case "object":
		if values, ok := s.AdditionalProperties.(map[string]any); ok {
			ref, _ := values["$ref"].(string)
			return "{ [key: string]: " + (&jsonSchema{Ref: ref, Type: values["type"], Items: &jsonSchema{}}).typeScript() + " }"
		}
		var fields []string
		for _, field := range slices.Sorted(maps.Keys(s.Properties)) {
			fields = append(fields, member(field, slices.Contains(s.Required, field), s.Properties[field].typeScript()))
		}
		return object(fields)
	}
	return "unknown"
}

func member(name string, required bool, of string) string {
	if !required {
		name += "?"
	}
	return name + ": " + of
}

func object(members []string) string { return "{ " + strings.Join(members, "; ") + " }" }

// typeScript returns the type of a route's arguments and of its result.
func (r typedRoute) typeScript() string {
	var args []string
	for _, place := range []string{"path", "query"} {
		var fields []string
		required := false
		for _, p := range r.Parameters {
			if p.In == place {
				// A URL holds every value as text, which also keeps a 64-bit integer exact.
				fields = append(fields, member(p.Name, p.Required, strings.ReplaceAll(p.Schema.typeScript(), "number", "number | string")))
				required = required || p.Required
			}
		}
		if fields != nil {
			args = append(args, member(place, required, object(fields)))
		}
	}
	if body := r.RequestBody.Content["application/json"].Schema; body != nil && body.Type != "string" {
		args = append(args, member("body", r.RequestBody.Required, body.typeScript()))
	}
	result := "undefined"
	for status, response := range r.Responses {
		if s := response.Content["application/json"].Schema; status != "default" && s != nil {
			result = s.typeScript()
		} else if s := response.Content["application/x-ndjson"].Schema; s != nil && s.AnyOf != nil {
			result = s.AnyOf[0].typeScript() // one line of a stream
		}
	}
	return object([]string{member("args", true, object(args)), member("result", true, result)})
}

// The web console is checked against these types, so a route cannot change without it.
func TestReferenceTypesOfTheConsole(t *testing.T) {
	const file = "console/_web/src/api/schema.ts"
	var doc struct {
		Paths      map[string]map[string]typedRoute
		Components struct{ Schemas map[string]*jsonSchema }
	}
	openCluster(t).anonymous().do("GET", "/openapi.json", nil).want(200).into(&doc)
	text := []byte("// Code generated from the OpenAPI document by TestReferenceTypesOfTheConsole. DO NOT EDIT.\n\n")
	for _, name := range slices.Sorted(maps.Keys(doc.Components.Schemas)) {
		text = fmt.Appendf(text, "export type %s = %s\n", name, doc.Components.Schemas[name].typeScript())
	}
	text = append(text, "\nexport interface Routes {\n"...)
	for _, path := range slices.Sorted(maps.Keys(doc.Paths)) {
		for _, method := range slices.Sorted(maps.Keys(doc.Paths[path])) {
			text = fmt.Appendf(text, "  \"%s %s\": %s\n", strings.ToUpper(method), path, doc.Paths[path][method].typeScript())
		}
	}
	text = append(text, "}\n"...)
	if *update {
		if err := os.WriteFile(file, text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if string(must(os.ReadFile(file))(t)) != string(text) {
		t.Errorf("%s is outdated: run go test ./engine/services -run TestReference -update", file)
	}
}
