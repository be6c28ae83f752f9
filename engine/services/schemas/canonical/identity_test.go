package canonical

import "testing"

// Two schemas with one canonical text get one ID. So only spellings may be merged, never meanings.
func TestWhichSchemasAreTheSame(t *testing.T) {
	record := func(fields string) string { return `{"type":"record","name":"a.R","fields":[` + fields + `]}` }
	protobuf := func(text string) string {
		printed, _ := protobufForms(t, `syntax = "proto3"; package p; `+text)
		return printed
	}
	const x, y = `{"name":"x","type":"int"}`, `{"name":"y","type":"int"}`
	const empty, duration = `import "google/protobuf/empty.proto";`, `import "google/protobuf/duration.proto";`
	for _, c := range []struct {
		name          string
		form          func(string) string
		first, second string
		same          bool
	}{
		{"order of members", JSON, `{"a": 1, "b": {"c": 2, "d": 3}}`, `{"b":{"d":3,"c":2},"a":1}`, true},
		{"order of items", JSON, `{"items":[true,false]}`, `{"items":[false,true]}`, false},
		{"space in a string", JSON, `{"const":"a b"}`, `{"const":"ab"}`, false},
		{"large numbers", JSON, `{"const":9007199254740993}`, `{"const":9007199254740992}`, false},
		{"trailing text", JSON, `{}`, `{} x`, false},

		{"primitive as an object", Avro, `{"type":"map","values":{"type":"int"}}`, `{"type":"map","values":"int"}`, true},
		{"namespace in the name", Avro, `{"type":"record","namespace":"a","name":"R","fields":[]}`, record(``), true},
		{"inherited namespace", Avro, record(`{"name":"f","type":{"type":"fixed","name":"F","size":1}}`), record(`{"name":"f","type":{"type":"fixed","name":"a.F","size":1}}`), true},
		{"empty namespace", Avro, record(`{"name":"f","type":{"type":"fixed","name":"F","size":1}}`), record(`{"name":"f","type":{"type":"fixed","name":"F","namespace":"","size":1}}`), false},
		{"other namespace", Avro, `{"type":"record","namespace":"b","name":"R","fields":[]}`, record(``), false},
		{"order of fields", Avro, record(x + "," + y), record(y + "," + x), false},
		{"order of branches", Avro, `["null","int"]`, `["int","null"]`, false},
		{"order of symbols", Avro, `{"type":"enum","name":"E","symbols":["A","B"]}`, `{"type":"enum","name":"E","symbols":["B","A"]}`, false},
		{"default", Avro, record(x), record(`{"name":"x","type":"int","default":0}`), false},
		{"logical type", Avro, `"int"`, `{"type":"int","logicalType":"date"}`, false},

		{"comments and space", protobuf, "message M { int32 a = 1; }", "// M\nmessage M{\n\tint32 a=1; /* a */ }", true},
		{"order of imports", protobuf, empty + duration, duration + empty, true},
		{"order of options", protobuf, `option go_package = "g"; option java_package = "j";`, `option java_package = "j"; option go_package = "g";`, true},
		{"qualified type", protobuf, `message M { M m = 1; }`, `message M { .p.M m = 1; }`, true},
		{"order of messages", protobuf, `message M {} message N {}`, `message N {} message M {}`, false},
		{"order of nested messages", protobuf, `message M { message A {} message B {} }`, `message M { message B {} message A {} }`, false},
		{"field number", protobuf, `message M { int32 a = 1; }`, `message M { int32 a = 2; }`, false},
		{"presence", protobuf, `message M { int32 a = 1; }`, `message M { optional int32 a = 1; }`, false},
		{"repetition", protobuf, `message M { int32 a = 1; }`, `message M { repeated int32 a = 1; }`, false},
		{"oneof", protobuf, `message M { oneof o { int32 a = 1; int32 b = 2; } }`, `message M { oneof o { int32 a = 1; } oneof q { int32 b = 2; } }`, false},
	} {
		if first, second := c.form(c.first), c.form(c.second); (first == second) != c.same {
			t.Errorf("%s: want same=%t, got\n%s\n%s", c.name, c.same, first, second)
		}
	}
}

// Released GUIDs are digests of this text.
func TestTheProtobufFormIsStable(t *testing.T) {
	got, _ := protobufForms(t, `syntax = "proto3"; package p; enum E { A = 0; } message M { map<string, E> m = 2; oneof o { M n = 1 [deprecated = true]; } reserved 5 to 6; }`)
	const want = `syntax = "proto3";
package p;

message M {
  map<string, .p.E> m = 2;
  oneof o {
    .p.M n = 1 [deprecated = true];
  }
  reserved 5 to 6;
}
enum E {
  A = 0;
}
`
	if got != want {
		t.Errorf("got\n%s", got)
	}
}
