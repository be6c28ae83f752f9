package canonical

import (
	"strings"
	"testing"

	"cairn/engine/format/schemafmt"
)

func TestAvroSpellings(t *testing.T) {
	got := Avro(`{"type": "record", "namespace": "a", "name": "R", "doc": "<b>", "fields": [
		{"name": "n", "type": {"type": "long"}, "default": 9007199254740993}, {"name": "r", "type": {"type": "array", "items": ["null", "R"]}}]}`)
	const want = `{"doc":"<b>","fields":[{"default":9007199254740993,"name":"n","type":"long"},{"name":"r","type":{"items":["null","a.R"],"type":"array"}}],"name":"a.R","type":"record"}`
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func protobufForms(t *testing.T, text string) (printed, serialized string) {
	t.Helper()
	s, err := schemafmt.Parse(schemafmt.Source{Format: schemafmt.Protobuf, Text: text})
	if err == nil {
		serialized, err = Serialized(s.Protobuf())
	}
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return Protobuf(s.Protobuf()), serialized
}

func TestPrintedProtobufHasTheSameDescriptor(t *testing.T) {
	for _, text := range []string{
		`syntax = "proto3"; package a.b; import "confluent/meta.proto"; import public "google/protobuf/timestamp.proto"; option java_package = "x\n\"ü";
		message M {
			message First {} map<string, First> by_name = 1; message Third { enum E { option allow_alias = true; A = 0; B = 0 [deprecated = true]; reserved -5 to -1, 9 to max; } }
			optional int32 some_value = 2 [json_name = "v"]; oneof o { string s = 3; Third.E e = 4; } oneof p { google.protobuf.Timestamp at = 5; }
			repeated int32 n = 6 [packed = false, (confluent.field_meta) = { doc: "d", tags: ["y", "x"], params: [{ key: "k", value: "v" }] }];
			reserved 7, 10 to max; reserved "old";
		}
		service S { rpc A(M) returns (stream M); rpc B(stream M) returns (M) { option deprecated = true; } }`,
		`import "google/protobuf/descriptor.proto"; extend google.protobuf.MessageOptions { repeated double limit = 50000; }
		message M {
			option (limit) = inf; option (limit) = -1e30; required bytes b = 1 [default = "\377\"\000"]; optional string s = 2 [default = "\\'"];
			optional float f = 3 [default = -inf]; message Before {} repeated group G = 4 { optional M m = 1; } oneof o { group H = 5 {} } extensions 100 to max;
		}
		extend M { optional group Extra = 100 {} optional int32 more_data = 101; }`,
		`edition = "2023"; option features.field_presence = IMPLICIT;
		message M { M m = 1 [features.message_encoding = DELIMITED]; int32 r = 2 [features.field_presence = LEGACY_REQUIRED]; reserved old; }`,
	} {
		printed, serialized := protobufForms(t, text)
		if again, got := protobufForms(t, printed); got != serialized || again != printed {
			t.Errorf("the descriptor has changed in\n%s", printed)
		}
		if got, _ := protobufForms(t, serialized); got != printed {
			t.Errorf("the descriptor is printed as\n%s\nand its text as\n%s", got, printed)
		}
	}
}

func TestUndefinedOptionsArePrinted(t *testing.T) {
	const options = `[(a).b = -3, (c) = "x", (d) = YES]`
	if printed, _ := protobufForms(t, `message M { optional int32 f = 1 `+options+`; }`); !strings.Contains(printed, options) {
		t.Errorf("got %s", printed)
	}
}
