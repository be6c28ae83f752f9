package compat

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"cairn/engine/format/schemafmt"
)

func parse(t *testing.T, format schemafmt.Format, text string) *schemafmt.Schema {
	t.Helper()
	s, err := schemafmt.Parse(schemafmt.Source{Format: format, Text: text})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return s
}

func TestVerdicts(t *testing.T) {
	record := func(fields string) string { return `{"type":"record","name":"R","fields":[` + fields + `]}` }
	message := func(fields string) string { return `syntax = "proto3"; message M { ` + fields + ` }` }
	const draft2020 = `{"$schema":"https://json-schema.org/draft/2020-12/schema",`
	for format, cases := range map[schemafmt.Format][]struct{ reader, writer, reason string }{
		schemafmt.Avro: {
			{`"double"`, `["int","float"]`, ""},
			{`"float"`, `"double"`, "float cannot read the writer's double"},
			{record(`{"name":"a","type":["null","int"]}`), record(``), `field "a": the writer lacks it`},
			{record(`{"name":"b","aliases":["a"],"type":"long"}`), record(`{"name":"a","type":"int"}`), ""},
			{record(`{"name":"b","aliases":["a"],"type":"int"}`), record(`{"name":"a","type":"int"},{"name":"b","type":"int"}`), "several fields"},
			{`{"type":"fixed","name":"x.B","aliases":["A"],"size":1}`, `{"type":"fixed","name":"y.A","size":1}`, "cannot read"},
			{`{"type":"enum","name":"E","symbols":["A"]}`, `{"type":"enum","name":"E","symbols":["A","B"]}`, `symbol "B"`},
		},
		schemafmt.Protobuf: {
			{message(`int64 b = 1; repeated bytes c = 2;`), message(`bool a = 1; string c = 2; float d = 3;`), ""},
			{message(`sint32 a = 1;`), message(`int32 a = 1;`), "sint32 cannot read"},
			{message(`int32 a = 1;`), message(`repeated int32 a = 1;`), "repeated and singular"},
			{message(``), message(`message N {}`), "lacks the message M.N"},
			{message(``), message(`optional int32 a = 1; map<string, M> b = 2;`), ""},
			{message(`map<string, float> b = 1;`), message(`map<string, M> a = 1;`), "float cannot read"},
			{message(`oneof o { int32 a = 1; int32 b = 2; }`), message(`int32 a = 1;`), ""},
			{message(`oneof o { int32 a = 1; int32 b = 2; }`), message(`int32 a = 1; oneof o { int32 b = 2; }`), "both a and b"},
			{message(`oneof o { int32 a = 1; }`), message(`oneof o { int32 a = 1; int32 b = 2; }`), "belongs to a oneof"},
			{`message M { required int32 a = 1; }`, `message M {}`, "only the reader requires"},
			{`message M {}`, `message M { required int32 a = 1; }`, "it is required"},
			{`package a;`, `package b;`, "package"},
		},
		schemafmt.JSON: {
			{`{"oneOf":[{"type":"null"},{"type":"number"}]}`, `{"type":["integer","null"]}`, ""},
			{`{"properties":{"a":{"type":"string"}}}`, `{"type":"object"}`, "additionalProperties"},
			{`{"properties":{"a":{"type":"string","default":""}},"required":["a"]}`, `{"additionalProperties":false}`, ""},
			{`{"type":"string"}`, `{"enum":["a","b"]}`, ""},
			{`{"multipleOf":0.1}`, `{"multipleOf":0.3}`, ""},
			{draft2020 + `"prefixItems":[{"type":"number"}],"items":false}`, `{"items":[{"type":"integer"}],"additionalItems":false}`, ""},
			{draft2020 + `"allOf":[{}],"unevaluatedProperties":false}`, draft2020 + `"allOf":[{"properties":{"a":{}}}],"unevaluatedProperties":false}`, "unevaluated"},
		},
	} {
		for _, c := range cases {
			if got := Check(parse(t, format, c.reader), parse(t, format, c.writer)); !strings.Contains(got, c.reason) || c.reason == "" && got != "" {
				t.Errorf("reader %s, writer %s: got %q, want %q", c.reader, c.writer, got, c.reason)
			}
		}
	}
}

type object = map[string]any

func pick(r *rand.Rand, from ...any) any { return from[r.IntN(len(from))] }

func randomValue(r *rand.Rand, depth int) any {
	if depth == 0 || r.IntN(3) == 0 {
		return pick(r, nil, true, 0, 1, 2, 3, 1.5, "", "a", "ab", "bbb")
	}
	a, b := randomValue(r, depth-1), randomValue(r, depth-1)
	return pick(r, []any{}, []any{a}, []any{a, b}, []any{a, a}, object{}, object{"a": a}, object{"b": b}, object{"a": a, "b": b}, object{"ab": a, "c": b})
}

// randomSchema omits oneOf, format and default, for which the rules are deliberately lenient.
func randomSchema(r *rand.Rand, depth int) object {
	s := object{}
	for range 1 + r.IntN(2) {
		if depth == 0 || r.IntN(3) == 0 {
			limit := pick(r, "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf", "minLength", "maxLength", "minItems", "maxItems", "maxProperties")
			maps.Copy(s, pick(r,
				object{"type": pick(r, "integer", "number", "string", "object", "array", []any{"null", "integer"})}, object{limit.(string): 1 + r.IntN(2)},
				object{"enum": []any{pick(r, 1, 2), pick(r, "a", 1.5)}}, object{"const": randomValue(r, 0)}, object{"required": []any{pick(r, "a", "b")}},
				object{"pattern": pick(r, "^a", "b")}, object{"uniqueItems": true}, object{"additionalProperties": false}, object{"items": object{"$ref": "#"}},
			).(object))
			continue
		}
		a, b := randomSchema(r, depth-1), randomSchema(r, depth-1)
		maps.Copy(s, pick(r,
			object{"properties": object{"a": a}}, object{"properties": object{"a": a, "b": b}}, object{"patternProperties": object{pick(r, "^a", "b").(string): a}},
			object{pick(r, "additionalProperties", "items", "contains", "not", "propertyNames").(string): a}, object{"items": []any{a}, "additionalItems": pick(r, b, false)},
			object{"anyOf": []any{a, b}}, object{"allOf": []any{a, b}}, object{"if": a, pick(r, "then", "else").(string): b}, object{"dependencies": object{"a": pick(r, a, []any{"b"})}},
		).(object))
	}
	return s
}

// The validator checks the rules: a compatible reader accepts each value that the writer accepts.
func TestCompatibleJSONReadersAcceptTheWritersValues(t *testing.T) {
	count := 300
	if testing.Short() {
		count = 100
	}
	r := rand.New(rand.NewPCG(1, 2))
	var values []any
	for range 200 {
		values = append(values, randomValue(r, 2))
	}
	texts, schemas, valid := make([]string, count), make([]*schemafmt.Schema, count), make([][]bool, count)
	for i := range count {
		text, _ := json.Marshal(randomSchema(r, i%3))
		texts[i], schemas[i] = string(text), parse(t, schemafmt.JSON, string(text))
		if reason := Check(schemas[i], parse(t, schemafmt.JSON, texts[i])); reason != "" {
			t.Errorf("%s cannot read itself: %s", text, reason)
		}
		document, _ := jsonschema.UnmarshalJSON(strings.NewReader(texts[i]))
		compiler := jsonschema.NewCompiler()
		compiler.DefaultDraft(jsonschema.Draft7)
		compiler.AddResource("mem:///schema", document)
		judge := compiler.MustCompile("mem:///schema")
		for _, value := range values {
			valid[i] = append(valid[i], judge.Validate(value) == nil)
		}
	}
	compatible := 0
	for pair := range count * count {
		reader, writer := pair/count, pair%count
		if Check(schemas[reader], schemas[writer]) != "" {
			continue
		}
		compatible++
		for i, value := range values {
			if valid[writer][i] && !valid[reader][i] {
				t.Fatalf("%s is said to read %s, but refuses %#v", texts[reader], texts[writer], value)
			}
		}
	}
	if compatible < count*count/20 {
		t.Errorf("only %d pairs are compatible", compatible)
	}
}
