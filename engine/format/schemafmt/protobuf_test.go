package schemafmt

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
)

// javaTanks has the forms that Confluent's Java serializer prints for a generated class.
const javaTanks = `syntax = "proto3";
package plant;

import "confluent/meta.proto";
import "confluent/type/decimal.proto";

option java_package = "com.example.plant";
option java_multiple_files = true;

message Tanks {
  reserved 7;
  reserved 20 to max;
  reserved "old";

  repeated .plant.Tanks.LevelsByIdEntry levels_by_id = 1 [json_name = "levelsById"];
  optional .plant.Tanks.State state = 2;
  .confluent.type.Decimal price = 3 [(confluent.field_meta) = {
    params: [
      {
        value: "8",
        key: "precision"
      }
    ]
  }];

  oneof _hall {
    string hall = 4;
  }

  message LevelsByIdEntry {
    option map_entry = true;
  
    int64 key = 1;
    .plant.Tanks.State value = 2;
  }
  enum State {
    reserved 5 to max;
    option allow_alias = true;
    EMPTY = 0;
    FULL = 1;
    FILLED = 1 [deprecated = true];
  }
}
`

func TestJavaSpellings(t *testing.T) {
	const head = `syntax = "proto3"; package p; `
	entry := func(name, fields string) string {
		return "message " + name + " { option map_entry = true; " + fields + " }"
	}
	const pair, tanks = "string key = 1; int32 value = 2;", `{"levels_by_id":{"-1":"FULL"},"state":null,"price":{"value":"AQ==","precision":0,"scale":2},"hall":""}`
	for _, c := range []struct {
		source   Source
		in, want string
	}{
		{protoOf(javaTanks), tanks, tanks},
		{Source{Protobuf, head + `import "t"; message M { .plant.Tanks t = 1; }`, []Import{{"t", javaTanks}}}, `{"t":` + tanks + `}`, `{"t":` + tanks + `}`},
		{Source{Protobuf, head + `import public "t";`, []Import{{"t", javaTanks}}}, tanks, tanks},
		{protoOf(head + "message M { repeated .p.M.mEntry m = 1; " + entry("mEntry", pair) + "}"), `{"m":{"a":1}}`, `{"m":{"a":1}}`},
		{protoOf("message M { repeated M.AEntry a = 1; " + entry("AEntry", "optional bool key = 1; optional M value = 2;") + "}"), `{"a":{"true":{}}}`, `{"a":{"true":{"a":{}}}}`},
		{protoOf(head + "message M { repeated E e = 1; }" + entry("E", pair)), `{"e":[{"key":"a"}]}`, `{"e":[{"key":"a","value":0}]}`},
		{protoOf(head + "message M { option map_entry = false; }"), `{}`, `{}`},
		{protoOf(head + "message M { repeated AEntry a = 1; " + entry("AEntry", "string key = 1;") + "}"), ``, `!map_entry`},
		{protoOf(head + "message M { repeated AEntry a = 1; " + entry("AEntry", "double key = 1; int32 value = 2;") + "}"), ``, `!map_entry`},
		{protoOf(head + "message M { repeated AEntry a = 1; AEntry b = 2; " + entry("AEntry", pair) + "}"), ``, `!map_entry`},
	} {
		got, err := encodeAndDecode(c.source, c.in, (*Encoder).Encode)
		expect(t, c.source.Text, got, err, c.want)
	}
}

func encodeAndDecode(source Source, in string, encode func(*Encoder, []byte) ([]byte, error)) ([]byte, error) {
	encoder, err := NewEncoder(source, 1, "")
	if err != nil {
		return nil, err
	}
	data, err := encode(encoder, []byte(in))
	if err != nil {
		return nil, err
	}
	return encoder.Preview(data)
}

func TestMessageIndexesAfterAMap(t *testing.T) {
	const (
		nested = `message Started { string motor = 1; message Cause { bool manual = 1; } } message Stopped { string reason = 1; int32 code = 2; }`
		labels = `map<string, string> labels = 1;`
		motor  = `{"motor":"m"}`
		reason = `{"reason":"m","code":0}`
	)
	pump := func(body string) Source { return protoOf(`syntax = "proto3"; message Pump {` + body + `}`) }
	short, reordered := pump(labels+nested), pump(nested+labels)
	java := pump(`repeated .Pump.LabelsEntry labels = 1; message LabelsEntry { option map_entry = true; string key = 1; string value = 2; }` + nested)
	commented := protoOf(short.Text + IndexedMapsComment)
	parsed, _ := Parse(short)
	serialized, _ := proto.Marshal(protodesc.ToFileDescriptorProto(parsed.Protobuf()))
	descriptor := protoOf(base64.StdEncoding.EncodeToString(serialized))
	for i, c := range []struct {
		source     Source
		data, want string
	}{
		{short, "040000" + "0a016d", motor},
		{short, "040002" + "0a016d", "!can mean Pump.Started or Pump.Stopped"},
		{short, "040002" + "0a016d1005", `{"reason":"m","code":5}`},
		{short, "040002" + "0801", "!can mean"},
		{short, "040004" + "0a016d", reason},
		{short, "040006", "!name no message"},
		{short, "06000000" + "0801", `{"manual":true}`},
		{short, "06000200" + "0801", `{"manual":true}`},
		{java, "040000" + "0a016d", motor},
		{java, "040002" + "0a016d", motor},
		{java, "040002" + "0a016d1005", `{"reason":"m","code":5}`},
		{java, "040002" + "0a016d1805", `{"motor":"m","@unknown":"GAU="}`},
		{java, "040002" + "0801", "!another type"},
		{java, "040004" + "0a016d", reason},
		{commented, "040002" + "0a016d", motor},
		{descriptor, "040002" + "0a016d", motor},
		{reordered, "040000" + "0a016d", motor},
		{reordered, "040002" + "0a016d", reason},
		{reordered, "040004", "!name no message"},
	} {
		data, _ := hex.DecodeString("0000000001" + c.data)
		decoded, err := decoderOf(c.source).Decode(data, nil)
		expect(t, fmt.Sprint("decoding ", i), decoded.JSON, err, c.want)
	}
	for i, c := range []struct {
		source        Source
		message, want string
	}{
		{short, "Pump", "00"},
		{short, "Pump.Started", "040000"},
		{short, "Pump.Stopped", "040004"},
		{short, "Pump.Started.Cause", "06000200"},
		{pump(labels + nested + "message Failed {}"), "Pump.Stopped", "!would mistake Pump.Stopped"},
		{commented, "Pump.Started", "040002"},
		{short, "Pump.LabelsEntry", "!no message"},
		{java, "Pump.Started", "040002"},
		{java, ".Pump.Stopped", "040004"},
		{java, "Pump.Started.Cause", "06000200"},
		{java, "Pump.LabelsEntry", "!no message"},
		{reordered, "Pump.Stopped", "040002"},
	} {
		var indexes []byte
		encoder, err := NewEncoder(c.source, 1, c.message)
		if err == nil {
			indexes = hex.AppendEncode(nil, encoder.prefix[5:])
		}
		expect(t, fmt.Sprint("encoding ", i), indexes, err, c.want)
	}
	if _, err := NewPlainDecoder(short, "Pump.Stopped"); err != nil {
		t.Errorf("a payload without indexes: %v", err)
	}
}

// protoWith returns a schema whose message has the given body.
func protoWith(syntax, body string) Source {
	return protoOf(`syntax = "` + syntax + `"; import "google/protobuf/struct.proto"; import "google/protobuf/timestamp.proto";
		import "google/protobuf/wrappers.proto"; enum E { OFF = 0; ON = 1; } message M {` + body + `}`)
}

func TestProtobufEncodingChangesNoValue(t *testing.T) {
	const refused = "!declare the field as optional"
	for _, c := range []struct{ syntax, body, in, want, wantRow string }{
		{"proto3", "double a = 1;", `{"a":null}`, refused, refused},
		{"proto3", "int32 a = 1;", `{"a":""}`, "!expected", refused},
		{"proto3", "bool a = 1;", `{"a":null}`, "!read as false", refused},
		{"proto3", "E a = 1;", `{"a":null}`, "!read as OFF", refused},
		{"proto3", "string a = 1;", `{"a":null}`, refused, `{"a":""}`},
		{"proto3", "M m = 1; int32 a = 2;", `{"m":{"a":null}}`, `!"m.a"`, refused},
		{"proto3", "double a = 1;", `{"a":"n/a"}`, "!expected", "!expected"},
		{"proto3", "double a = 1;", `{}`, `{"a":0}`, "!no such column"},
		{"proto3", "optional double a = 1; google.protobuf.DoubleValue b = 2;", `{"a":null,"b":null}`, `{"a":null,"b":null}`, `{"a":null,"b":null}`},
		{"proto3", "repeated double a = 1;", `{"a":[1,null]}`, "!found null", "!found null"},
		{"proto3", "map<string, double> a = 1;", `{"a":{"k":null}}`, "!found null", "!found null"},
		{"proto2", "optional double a = 1 [default = 0];", `{"a":null}`, `{"a":null}`, `{"a":null}`},
		{"proto2", "required double a = 1;", `{"a":null}`, "!required", "!required"},
		{"proto3", "float a = 1;", `{"a":1e39}`, "!32 bits", "!32 bits"},
		{"proto3", "float a = 1;", `{"a":16777217}`, "!would become 16777216", "!would become"},
		{"proto3", "double a = 1;", `{"a":1e-399}`, "!would become 0", "!would become 0"},
		{"proto3", "google.protobuf.Struct a = 1;", `{"a":{"id":[9007199254740993]}}`, `!"a.id.0"`, "!would become"},
		{"proto3", "int32 a_b = 1;", `{"aB":0,"a_b":1}`, "!two names", "!two names"},
		{"proto3", "map<int32, bool> a = 1;", `{"a":{"1":true,"01":false}}`, "!given twice", "!given twice"},
		{"proto3", "E a = 1;", `{"a":"BROKEN"}`, "!a value of E", "!a value of E"},
		{"proto3", "E a = 1;", `{"a":7}`, `{"a":7}`, `{"a":7}`},
		{"proto2", "optional E a = 1;", `{"a":7}`, `{"a":7}`, "!a value of E"},
		{"proto3", "google.protobuf.Value a = 1; google.protobuf.Value b = 2;", `{"a":null}`, `{"a":null}`, `{}`},
		{"proto3", "oneof o { google.protobuf.Value a = 1; int32 b = 2; }", `{"a":null,"b":1}`, `{"b":1}`, `{"b":1}`},
		{"proto3", "int32 a = 1;", `{"@unknown":"CAE="}`, "!declares as a", "!declares as a"},
		{"proto3", "int32 a = 1;", `{"@unknown":"EA=="}`, "!Protobuf fields", "!Protobuf fields"},
	} {
		got, err := encodeAndDecode(protoWith(c.syntax, c.body), c.in, (*Encoder).Encode)
		expect(t, c.body+c.in, got, err, c.want)
		got, err = encodeAndDecode(protoWith(c.syntax, c.body), c.in, (*Encoder).EncodeRow)
		expect(t, c.body+c.in+" as a row", got, err, c.wantRow)
	}
}

func TestProtobufDecodingChangesNoValue(t *testing.T) {
	for _, c := range []struct{ syntax, body, data, want string }{
		{"proto3", "int32 a = 1;", "1001" + "0802" + "1a0161", `{"a":2,"@unknown":"EAEaAWE="}`},
		{"proto3", "int32 a = 1;", "088080808010", "!more than 32 bits"},
		{"proto3", "int32 a = 1;", "08ffffffff0f", `{"a":-1}`},
		{"proto3", "uint32 a = 1;", "08ffffffffffffffffff01", `{"a":4294967295}`},
		{"proto3", "int32 a = 1;", "08", "!not valid Protobuf"},
		{"proto3", "int32 a = 1;", "0c", "!not valid Protobuf"},
		{"proto3", "repeated double a = 1;", "0a0100", "!not valid Protobuf"},
		{"proto2", "optional string a = 1;", "0a01fc", "!not UTF-8"},
		{"proto2", "map<string, bool> a = 1;", "0a030a01fc", "!not UTF-8"},
		{"proto2", "required int32 a = 1;", "", "!required"},
		{"proto2", "repeated group G = 1 { optional int32 a = 2; }", "0b10050c0b0c", `{"g":[{"a":5},{"a":null}]}`},
		{"proto3", "map<int32, M> a = 1;", "0a00", `{"a":{"0":{"a":{}}}}`},
		{"proto3", "map<int32, int32> a = 1;", "0a021801", "!has no field 3"},
		{"proto3", "google.protobuf.Timestamp a = 1;", "0a021801", "!has no field 3"},
		{"proto3", "google.protobuf.Value a = 1;", "0a0911000000000000f87f", "!cannot be NaN"},
	} {
		data, _ := hex.DecodeString(c.data)
		decoder, _ := NewPlainDecoder(protoWith(c.syntax, c.body), "")
		got, err := decoder.Decode(data)
		expect(t, c.body+c.data, got, err, c.want)
	}
}

// tracesProto has the shape of OpenTelemetry's spans.
const tracesProto = `syntax = "proto3";
message Batch { repeated Span spans = 2; }
message Span {
  bytes trace_id = 1; bytes span_id = 2; string trace_state = 3; bytes parent_span_id = 4; string name = 5; int32 kind = 6;
  fixed64 start_time_unix_nano = 7; fixed64 end_time_unix_nano = 8; repeated KeyValue attributes = 9; uint32 dropped_attributes_count = 10;
  repeated Span events = 11; uint32 dropped_events_count = 12; repeated Span links = 13; uint32 dropped_links_count = 14; fixed32 flags = 16;
}
message KeyValue { string key = 1; AnyValue value = 2; int32 key_strindex = 3; }
message AnyValue {
  oneof value {
    string string_value = 1; bool bool_value = 2; int64 int_value = 3; double double_value = 4; Batch array_value = 5;
    Batch kvlist_value = 6; bytes bytes_value = 7; int32 string_value_strindex = 8;
  }
}`

// firstMessage is the header of a record with the schema 1.
var firstMessage = []byte{0, 0, 0, 0, 1, 0}

func tracesBatch(spans int) []byte {
	attribute := tagged(9, 2, slices.Concat(tagged(1, 2, []byte("k1")), tagged(2, 2, tagged(3, 0, []byte{1}))))
	span := slices.Concat(tagged(1, 2, make([]byte, 16)), tagged(2, 2, make([]byte, 8)), tagged(7, 1, make([]byte, 8)), bytes.Repeat(attribute, 10))
	return bytes.Repeat(tagged(2, 2, span), spans)
}

func TestTraceBatchesDecode(t *testing.T) {
	decoder := decoderOf(protoOf(tracesProto))
	decode := func(payload []byte) ([]byte, error) {
		decoded, err := decoder.Decode(payload, firstMessage)
		return decoded.JSON, err
	}
	check := func(spans int) {
		t.Helper()
		if text, err := decode(tracesBatch(spans)); bytes.Count(text, []byte(`"int_value":1,`)) != 10*spans {
			t.Errorf("%d spans: %d bytes, %v", spans, len(text), err)
		}
	}
	check(512)
	_, err := decode(tracesBatch(8192))
	expect(t, "8,192 spans", nil, err, "!larger than 4 MiB")
	decoder.AllowLargeJSON()
	check(8192)
	_, err = decode(bytes.Repeat(tagged(2, 2, nil), 100_000))
	expect(t, "empty spans", nil, err, "!larger than 6 MiB")
}

// The sum of all allocations is an upper bound of the memory in use.
func TestProtobufDecodingAllocatesLittle(t *testing.T) {
	const payloadBytes, allocatedMax = 1 << 20, 40 << 20
	fill := func(unit ...byte) []byte { return bytes.Repeat(unit, payloadBytes/len(unit)) }
	var keys []byte
	for i := range int64(pendingMax - 10) {
		keys = append(keys, tagged(1, 2, tagged(1, 0, uvarint(i)))...)
	}
	for _, c := range []struct {
		body    string
		payload []byte
		want    string
	}{
		{"repeated M a = 1;", fill(0x0a, 0), "!larger than 4 MiB"},
		{"M a = 1; int32 b = 2;", fill(0x0a, 2, 0x10, 1), "!out of order"},
		{"int32 a = 1; int32 b = 2;", fill(8, 1, 0x10, 1), "!out of order"},
		{"map<int32, M> a = 1;", fill(0x0a, 0), "!entries in a map"},
		{"map<int32, M> a = 1;", keys, ""},
		{"repeated bool a = 1;", tagged(1, 2, fill(0)), "!larger than 4 MiB"},
		{"string a = 1;", tagged(1, 2, fill(0)), "!larger than 4 MiB"},
		{"google.protobuf.ListValue a = 1;", tagged(1, 2, fill(0x0a, 2, 0x2a, 0)), ""},
		{"google.protobuf.Timestamp a = 1;", tagged(1, 2, fill(8, 1)), "!at most 65536 bytes"},
		{"", fill(8, 1), ""},
	} {
		decoder, _ := NewPlainDecoder(protoWith("proto3", c.body), "")
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := decoder.Decode(c.payload)
		runtime.ReadMemStats(&after)
		expect(t, c.body, nil, err, c.want)
		allocated := after.TotalAlloc - before.TotalAlloc
		if t.Logf("%s: %d MiB", c.body, allocated>>20); allocated > allocatedMax {
			t.Errorf("%s: %d bytes were allocated", c.body, allocated)
		}
	}
	_, err := decoderOf(protoOf(tracesProto)).Decode([]byte("\x00\x00\x00\x00\x01\x00"+strings.Repeat("\x0b", payloadBytes)), nil)
	expect(t, "nested groups", nil, err, "!not valid Protobuf")
}

func TestReplacedValueOfAPlainPayloadHasADepthLimit(t *testing.T) {
	var deep []byte
	for range 3 * DepthMax {
		deep = tagged(1, 2, deep)
	}
	source := protoWith("proto3", "oneof o { M a = 1; bool b = 2; }")
	assumption, _ := Assume(Choice{Source: source})
	_, err := assumption.Decode(decoderOf(source), append(deep, 0x10, 1), nil)
	expect(t, "a replaced value", nil, err, "!levels of nesting")
}

func BenchmarkDecodeTraces(b *testing.B) {
	for _, spans := range []int{512, 8192} {
		b.Run(fmt.Sprint(spans), func(b *testing.B) {
			decoder := decoderOf(protoOf(tracesProto))
			decoder.AllowLargeJSON()
			payload := tracesBatch(spans)
			b.SetBytes(int64(len(payload)))
			b.ReportAllocs()
			for b.Loop() {
				if _, err := decoder.Decode(payload, firstMessage); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
