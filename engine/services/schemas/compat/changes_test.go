package compat

import (
	"slices"
	"strings"
	"testing"

	"cairn/engine/format/schemafmt"
)

// direction says which of two schemas reads the other's records.
type direction string

const (
	neither  direction = "neither"
	backward direction = "backward" // the new schema reads old records
	forward  direction = "forward"  // the old schema reads new records
	both     direction = "both"
)

type change struct {
	name, before, after string
	want                direction
}

func testChanges(t *testing.T, format schemafmt.Format, changes []change) {
	for _, c := range changes {
		before, after := parse(t, format, c.before), parse(t, format, c.after)
		reasons := [2]string{Check(after, before), Check(before, after)}
		got := map[[2]bool]direction{{}: neither, {true, false}: backward, {false, true}: forward, {true, true}: both}[[2]bool{reasons[0] == "", reasons[1] == ""}]
		if got != c.want {
			t.Errorf("%s: got %s, want %s; the reasons are %q", c.name, got, c.want, reasons)
		}
	}
}

// testPairs checks each pair of types. readers lists the other types that can read a type.
func testPairs(t *testing.T, format schemafmt.Format, schemaOf func(typ string) string, readers map[string]string) {
	schemas := map[string]*schemafmt.Schema{}
	for typ := range readers {
		schemas[typ] = parse(t, format, schemaOf(typ))
	}
	for writer, others := range readers {
		for reader := range readers {
			want := reader == writer || slices.Contains(strings.Fields(others), reader)
			if reason := Check(schemas[reader], schemas[writer]); (reason == "") != want {
				t.Errorf("%s reads %s: want %t, got the reason %q", reader, writer, want, reason)
			}
		}
	}
}

// The source is "Schema Resolution" in Avro's specification.
func TestAvroResolution(t *testing.T) {
	testPairs(t, schemafmt.Avro, func(typ string) string { return `"` + typ + `"` }, map[string]string{
		"null": "", "boolean": "", "int": "long float double", "long": "float double", "float": "double", "double": "", "string": "bytes", "bytes": "string",
	})
	record := func(fields string) string { return `{"type":"record","name":"R","fields":[` + fields + `]}` }
	enum := func(rest string) string { return `{"type":"enum","name":"E","symbols":` + rest + `}` }
	list := func(typ string) string {
		return record(`{"name":"next","type":["null","R"]},{"name":"v","type":"` + typ + `"}`)
	}
	const a, b = `{"name":"a","type":"int"}`, `{"name":"b","type":"string"}`
	testChanges(t, schemafmt.Avro, []change{
		{"add a field with a default", record(a), record(a + `,{"name":"b","type":"int","default":0}`), both},
		{"add a field with the default null", record(a), record(a + `,{"name":"b","type":["null","int"],"default":null}`), both},
		{"add a field without a default", record(a), record(a + "," + b), forward},
		{"reorder fields", record(a + "," + b), record(b + "," + a), both},
		{"rename a field", record(a), record(`{"name":"c","type":"int"}`), neither},
		{"rename a field with an alias", record(a), record(`{"name":"c","aliases":["a"],"type":"int"}`), backward},
		{"a default does not excuse another type", record(a), record(`{"name":"a","type":"string","default":""}`), neither},
		{"a bad field before a good one", record(a + "," + b), record(`{"name":"a","type":"boolean"},` + b), neither},
		{"rename a record", record(a), `{"type":"record","name":"S","fields":[` + a + `]}`, neither},
		{"rename a record with an alias", record(a), `{"type":"record","name":"S","aliases":["R"],"fields":[` + a + `]}`, backward},
		{"move a record to a namespace", record(a), `{"type":"record","name":"x.R","fields":[` + a + `]}`, both},
		{"promote within a recursive record", list("int"), list("long"), backward},
		{"add a symbol", enum(`["A"]`), enum(`["A","B"]`), backward},
		{"add a symbol to an enum with a default", enum(`["A"],"default":"A"`), enum(`["A","B"]`), both},
		{"reorder symbols", enum(`["A","B"]`), enum(`["B","A"]`), both},
		{"resize a fixed", `{"type":"fixed","name":"F","size":4}`, `{"type":"fixed","name":"F","size":8}`, neither},
		{"promote items", `{"type":"array","items":"int"}`, `{"type":"array","items":"long"}`, backward},
		{"promote values", `{"type":"map","values":"int"}`, `{"type":"map","values":"long"}`, backward},
		{"an array becomes a map", `{"type":"array","items":"int"}`, `{"type":"map","values":"int"}`, neither},
		{"make a type optional", `"int"`, `["null","int"]`, backward},
		{"add a last branch", `["null","int"]`, `["null","int","string"]`, backward},
		{"reorder branches", `["null","int"]`, `["int","null"]`, both},
		{"change a record in a union", `["null",` + record(a) + `]`, `["null",` + record(a+","+b) + `]`, forward},
		{"add a logical type", `"long"`, `{"type":"long","logicalType":"timestamp-millis"}`, both},
	})
}

// The sources are "Updating A Message Type" in Protobuf's language guide, and the manual.
func TestProtobufUpdates(t *testing.T) {
	file := func(text string) string { return `syntax = "proto3"; ` + text }
	message := func(fields string) string { return file(`message M { ` + fields + ` }`) }
	readers := map[string]string{}
	for _, class := range []string{"int32 uint32 int64 uint64 bool", "sint32 sint64", "fixed32 sfixed32", "fixed64 sfixed64", "string bytes", "float", "double"} {
		for typ := range strings.FieldsSeq(class) {
			readers[typ] = class
		}
	}
	testPairs(t, schemafmt.Protobuf, func(typ string) string { return message(typ + ` a = 1;`) }, readers)
	testChanges(t, schemafmt.Protobuf, []change{
		{"add a field", message(`int32 a = 1;`), message(`int32 a = 1; string b = 2;`), both},
		{"rename a field", message(`int32 a = 1;`), message(`int32 b = 1;`), both},
		{"swap numbers", message(`int32 a = 1; string b = 2;`), message(`int32 a = 2; string b = 1;`), neither},
		{"a number becomes an enum", message(`int32 a = 1;`), message(`enum E { A = 0; } E a = 1;`), both},
		{"repeat a string", message(`string a = 1;`), message(`repeated string a = 1;`), both},
		{"repeat a number", message(`int32 a = 1;`), message(`repeated int32 a = 1;`), neither},
		{"add a message", message(``), message(``) + ` message N {}`, backward},
		{"change a second message", message(``) + ` message N { int32 a = 1; }`, message(``) + ` message N { float a = 1; }`, neither},
		{"change a nested message", message(`message N { int32 a = 1; }`), message(`message N { float a = 1; }`), neither},
		{"use another message", message(`message N {} N a = 1;`), message(`message N {} M a = 1;`), neither},
		{"change a map's values", message(`map<string, int32> a = 1;`), message(`map<string, float> a = 1;`), neither},
		{"extend a oneof", message(`oneof o { int32 a = 1; }`), message(`oneof o { int32 a = 1; int32 b = 2; }`), backward},
		{"join fields in a oneof", message(`int32 a = 1; int32 b = 2;`), message(`oneof o { int32 a = 1; int32 b = 2; }`), forward},
		{"join two oneofs", message(`oneof o { int32 a = 1; } oneof p { int32 b = 2; }`), message(`oneof o { int32 a = 1; int32 b = 2; }`), forward},
		{"require a field", `message M { optional int32 a = 1; }`, `message M { required int32 a = 1; }`, forward},
		{"change the package", file(`package a; message M {}`), file(`package b; message M {}`), neither},
	})
}

// The manual: a reader must accept every value that the writer allows.
func TestJSONSchemaChanges(t *testing.T) {
	open := func(rest string) string { return `{"type":"object",` + rest + `}` }
	closed := func(rest string) string { return open(`"additionalProperties":false,` + rest) }
	const a, ab = `"properties":{"a":{"type":"string"}}`, `"properties":{"a":{"type":"string"},"b":{"type":"string"}}`
	changes := []change{
		{"widen a type", `{"type":"integer"}`, `{"type":"number"}`, backward},
		{"add a type", `{"type":"string"}`, `{"type":["string","null"]}`, backward},
		{"add a value", `{"enum":["a"]}`, `{"enum":["a","b"]}`, backward},
		{"add a constant", `{"type":"string"}`, `{"const":"a"}`, forward},
		{"add a property to a closed object", closed(a), closed(ab), backward},
		{"add a property to an open object", open(a), open(ab), forward},
		{"close an object", open(a), closed(a), forward},
		{"require a property", closed(a), closed(a + `,"required":["a"]`), forward},
		{"require a property with a default", closed(a), closed(`"properties":{"a":{"type":"string","default":""}},"required":["a"]`), both},
		{"add a dependency", open(ab), open(ab + `,"dependencies":{"a":["b"]}`), forward},
		{"exclude the minimum", `{"minimum":1}`, `{"exclusiveMinimum":1}`, forward},
		{"exclude the maximum", `{"maximum":1}`, `{"exclusiveMaximum":1}`, forward},
		{"allow more multiples", `{"multipleOf":4}`, `{"multipleOf":2}`, backward},
		{"add a pattern", `{"type":"string"}`, `{"type":"string","pattern":"^a"}`, forward},
		{"change a pattern", `{"pattern":"^a"}`, `{"pattern":"^b"}`, neither},
		{"change the format", `{"type":"string","format":"date"}`, `{"type":"string","format":"email"}`, both},
		{"widen items", `{"items":{"type":"integer"}}`, `{"items":{"type":"number"}}`, backward},
		{"require unique items", `{"type":"array"}`, `{"type":"array","uniqueItems":true}`, forward},
		{"add a branch", `{"oneOf":[{"type":"string"}]}`, `{"anyOf":[{"type":"string"},{"type":"null"}]}`, backward},
		{"exclude more", `{"not":{"type":"integer"}}`, `{"not":{"type":"number"}}`, forward},
		{"widen a definition", `{"$ref":"#/definitions/n","definitions":{"n":{"type":"integer"}}}`, `{"type":"number"}`, backward},
	}
	for _, suffix := range []string{"imum", "Length", "Items", "Properties"} {
		changes = append(changes,
			change{"raise min" + suffix, `{"min` + suffix + `":1}`, `{"min` + suffix + `":2}`, forward},
			change{"raise max" + suffix, `{"max` + suffix + `":1}`, `{"max` + suffix + `":2}`, backward},
			change{"add min" + suffix, `{}`, `{"min` + suffix + `":1}`, forward})
	}
	testChanges(t, schemafmt.JSON, changes)
}
