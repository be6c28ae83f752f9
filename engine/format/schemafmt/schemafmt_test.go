package schemafmt

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"pgregory.net/rapid"
)

const readingAvro = `{"type":"record","name":"Reading","namespace":"a.b","fields":[
 {"name":"id","type":"long"},{"name":"name","type":"string","default":"none"},
 {"name":"celsius","type":["null","float"]},{"name":"next","type":["null","Reading"],"default":null}]}`

const readingProto = `syntax = "proto3"; package a.b;
import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
message Reading { int64 id = 1; string name = 2; optional float celsius = 3; Reading next = 4; }
message All {
  message Inner { uint64 big_number = 1; }
  enum State { OFF = 0; ON = 1; }
  State state = 1; map<int32, Inner> by = 2; repeated bytes blobs = 3;
  oneof either { bool yes = 4; sint32 no = 5; }
  google.protobuf.Timestamp at = 6; google.protobuf.Int64Value count = 7;
}`

const readingJSON = `{"type":"object","required":["id"],"properties":{"id":{"type":"integer"},
 "name":{"type":"string","pattern":"^[\\u0030-z]*$"},"celsius":{"type":["number","null"]},"odd":{"pattern":"(?=a)"}}}`

func avroOf(text string) Source  { return Source{Text: text} }
func protoOf(text string) Source { return Source{Format: Protobuf, Text: text} }
func jsonOf(text string) Source  { return Source{Format: JSON, Text: text} }

func decoderOf(source Source) *Decoder {
	return NewDecoder(func(Ref) (Source, error) { return source, nil })
}

// expect compares a result with want, or the error with what follows "!" in want.
func expect(t *testing.T, name string, got []byte, err error, want string) {
	t.Helper()
	if reason, fails := strings.CutPrefix(want, "!"); fails && (err == nil || !strings.Contains(err.Error(), reason)) ||
		!fails && (err != nil || string(got) != want) || errors.Is(err, errInternal) {
		t.Errorf("%.80s: got %.200s, %v; want %s", name, got, err, want)
	}
}

func series(n int, item func(i int) string) string {
	var text strings.Builder
	for i := range n {
		text.WriteString(item(i))
	}
	return text.String()
}

// doubling is an Avro record of 2^40 nulls.
func doubling() string {
	return `{"type":"record","name":"Top","fields":[{"name":"f","default":{},"type":{"type":"record","name":"R0","fields":[]}}` + series(40, func(i int) string {
		return fmt.Sprintf(`,{"name":"f%d","default":{},"type":{"type":"record","name":"R%[1]d","fields":[{"name":"a","type":"R%d","default":{}},{"name":"b","type":"R%[2]d","default":{}}]}}`, i+1, i)
	}) + `]}`
}

func TestEncodeAndDecode(t *testing.T) {
	const all = `{"state":"ON","by":{"-1":{"big_number":18446744073709551615}},"blobs":["AP8="],"yes":false,"no":null,"at":"2026-01-02T03:04:05Z","count":5}`
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":22,"scale":2}`
	exponential := `{"$ref":"#/definitions/d0","definitions":{` + series(60, func(i int) string {
		return fmt.Sprintf(`"d%d":{"anyOf":[{"$ref":"#/definitions/d%d"},{"$ref":"#/definitions/d%[2]d"}]},`, i, i+1)
	}) + `"d60":false}}`
	for _, c := range []struct {
		source            Source
		message, in, want string
	}{
		{avroOf(readingAvro), "", `{"celsius":21.1,"id":9007199254740993}`, `{"id":9007199254740993,"name":"none","celsius":21.1,"next":null}`},
		{avroOf(readingAvro), "", `{"id":1e2,"celsius":{"float":"NaN"}}`, `{"id":100,"name":"none","celsius":"NaN","next":null}`},
		{avroOf(readingAvro), "", `{"id":1,"next":{"id":1.5}}`, `!field "next.id": expected an integer of 64 bits, but found 1.5`},
		{avroOf(readingAvro), "", `{"id":1,"kelvin":2}`, `!"kelvin": the schema has no such field`},
		{avroOf(readingAvro), "", `{}`, `!"id": the field is missing`},
		{avroOf(readingAvro), "", `{"id":1e999999}`, `!exponent`},
		{avroOf(`["float","long"]`), "", `16777217`, `16777217`},
		{avroOf(`"bytes"`), "", `"AP8="`, `"AP8="`},
		{avroOf(decimal), "", `-12345678901234567890.1`, `-12345678901234567890.10`},
		{avroOf(decimal), "", `1.28`, `1.28`},
		{avroOf(decimal), "", `1.281`, `!scale 2`},
		{avroOf(`{"type":"long","logicalType":"timestamp-millis"}`), "", `-1`, `"1969-12-31T23:59:59.999Z"`},
		{avroOf(`{"type":"long","logicalType":"timestamp-micros"}`), "", `"2026-01-02T03:04:05.5+01:00"`, `"2026-01-02T02:04:05.5Z"`},
		{avroOf(`{"type":"int","logicalType":"date"}`), "", `"1960-02-29"`, `"1960-02-29"`},
		{avroOf(`{"type":"record","name":"R","fields":[{"name":"a","type":"int","default":null}]}`), "", `{}`, `!"a": invalid default`},
		{avroOf(doubling()), "", `{}`, `!too many steps`},
		{Source{Text: `{"type":"array","items":"x.E"}`, Imports: []Import{{"e.avsc", `{"type":"enum","name":"x.E","symbols":["A","B"]}`}}}, "", `["B"]`, `["B"]`},
		{protoOf(readingProto), "", `{"id":"5"}`, `{"id":5,"name":"","celsius":null,"next":null}`},
		{protoOf(readingProto), "All", all, all},
		{protoOf(readingProto), "a.b.All.Inner", `{"bigNumber":1}`, `{"big_number":1}`},
		{protoOf(readingProto), "All", `{"yes":true,"no":1}`, `!same oneof`},
		{jsonOf(readingJSON), "", `{"name": "x", "id": 1}`, `{"name":"x","id":1}`},
		{jsonOf(readingJSON), "", `{"id":"1"}`, `!'/id': got string, want integer`},
		{jsonOf(readingJSON), "", `{"id":1,"odd":"a"}`, `!cannot check the pattern`},
		{jsonOf(`{"$ref":"#"}`), "", `1`, `!cycle`},
		{jsonOf(exponential), "", `1`, `!too many steps`},
		{Source{JSON, `{"$id":"urn:x","items":{"type":"string"}}`, nil}, "", `["a"]`, `["a"]`},
		{Source{JSON, `{"$id":"urn:x:y","items":{"$ref":"./d/c.json"}}`, []Import{{"./d/c.json", `{"type":"string"}`}}}, "", `[1]`, `!want string`},
		{protoOf(readingProto), "All", `{"at":"2026-03-14 10:00:00Z"}`, `!RFC 3339`},
		{Source{JSON, `{"$id":"s://x/a/b.json","items":{"$ref":"c.json"}}`, []Import{{"c.json", `{"type":"string"}`}}}, "", `[1]`, `!want string`},
	} {
		encoder, err := NewEncoder(c.source, 7, c.message)
		if err != nil {
			t.Errorf("%.80s: %v", c.source.Text, err)
			continue
		}
		var decoded Decoded
		data, err := encoder.Encode([]byte(c.in))
		if err == nil {
			decoded, err = decoderOf(c.source).Decode(data, nil)
		}
		expect(t, c.in, decoded.JSON, err, c.want)
	}
}

func TestCellsTakeTheTypesOfTheirFields(t *testing.T) {
	for _, source := range []Source{avroOf(readingAvro), protoOf(readingProto), jsonOf(readingJSON), jsonOf(`{"allOf":[` + readingJSON + `]}`)} {
		encoder, _ := NewEncoder(source, 1, "")
		for _, name := range []string{"id", "name", "celsius", "unknown"} {
			if text, float := encoder.Column(name); text != (name == "name") || float != (name == "celsius" && source.Format != JSON) {
				t.Errorf("%s of %s: text %t, float %t", name, source.Text, text, float)
			}
		}
		want, _ := encoder.Encode([]byte(`{"celsius":null,"id":7,"name":"12"}`))
		got, err := encoder.EncodeRow([]byte(`{"id":"007","name":12,"celsius":""}`))
		expect(t, source.Text, got, err, string(want))
	}
}

func TestDecodeBytes(t *testing.T) {
	const id, guid = "0000000007", "01000102030405060708090a0b0c0d0e0f"
	for _, c := range []struct {
		source             Source
		header, data, want string
	}{
		{avroOf(`{"type":"array","items":"long"}`), "", id + "03040636020200", `[3,27,1]`},
		{avroOf(`"long"`), guid, "7f", `-64`},
		{avroOf(`"long"`), "", guid + "7f", `-64`},
		{avroOf(`"long"`), "02", "7f", `!neither an ID nor a GUID`},
		{avroOf(`"long"`), "", "0000000000000005", `!does not start with a schema ID`},
		{avroOf(`"long"`), "", id + "0202", `!another schema`},
		{avroOf(`"string"`), "", id + "feffffffff0f", `!ends too early`},
		{avroOf(`{"type":"array","items":"null"}`), "", id + "feffffffffff0f", `!larger than 4 MiB`},
		{avroOf(doubling()), "", id, `!larger than 4 MiB`},
		{avroOf(readingAvro), "", id + strings.Repeat("00000002", 500), `!levels of nesting`},
		{protoOf(readingProto), "", id + "040200" + "089601", `{"big_number":150}`},
		{protoOf(readingProto), guid + "040200", "089601", `{"big_number":150}`},
		{protoOf(readingProto), "", id + "0802", `{"id":2,"name":"","celsius":null,"next":null}`},
		{protoOf(readingProto), "", id + "0208", `!name no message`},
		{protoOf(readingProto), "", id + "00" + "1001", `!another type`},
		{protoOf(readingProto), "", id + "0202" + strings.Repeat("1200", 400_000), `!more than 150,000 entries`},
		{jsonOf(`{}`), "", id + "7b", `!invalid JSON`},
	} {
		data, _ := hex.DecodeString(c.data)
		header, _ := hex.AppendDecode(nil, []byte(c.header))
		decoded, err := decoderOf(c.source).Decode(data, header)
		expect(t, c.data, decoded.JSON, err, c.want)
	}
}

func TestParse(t *testing.T) {
	const head = `syntax = "proto3"; `
	diamonds := Source{Protobuf, head + `import "0"; message M { Missing m = 1; }`, []Import{{"60", head}, {"61", head}}}
	for i := range 60 {
		diamonds.Imports = append(diamonds.Imports, Import{fmt.Sprint(i), fmt.Sprintf(head+`import public "%d"; import public "%d";`, i+1, i+2)})
	}
	for _, c := range []struct {
		source Source
		want   string
	}{
		{avroOf(`{"type":"array","name":"a-b","items":{"type":"int","name":"x"}}`), ""},
		{avroOf(`"Missing"`), "!Missing"},
		{avroOf(strings.Repeat("[", 5000)), "!nesting"},
		{avroOf(strings.Repeat(" ", TextBytesMax+1)), "!bytes"},
		{protoOf(head + `option (mine) = true; message M { int32 a = 1 [(x.y).z = 1, deprecated = true]; }`), ""},
		{protoOf(head + `import "confluent/meta.proto"; message M { int32 a = 1 [(confluent.field_meta) = {doc: "x"}]; }`), ""},
		{protoOf(head + strings.Repeat("message M {", 5000)), "!nesting"},
		{protoOf(head + strings.Repeat(";", TokensMax)), "!tokens"},
		{protoOf(head + `import "../schema.go";`), "!not among"},
		{protoOf("nonsense"), "!neither"},
		{Source{Protobuf, head + `import "a";`, []Import{{"a", head + `import "a";`}}}, "!cycle"},
		{diamonds, "!public imports"},
		{jsonOf(`true`), ""},
		{jsonOf(`{"$ref":"#/$defs/a","$defs":{"a":{}}}`), ""},
		{jsonOf(`{"type":"text"}`), "!/type"},
		{jsonOf(`{"pattern":"("}`), "!pattern"},
		{jsonOf(`{"$ref":"file://` + t.TempDir() + `/a.json"}`), "!no files or URLs are opened"},
		{jsonOf(`{"anyOf":[` + strings.Repeat("true,", 20_000) + `{}]}`), "!subschemas"},
		{Source{JSON, `{"$ref":"a/b"}`, []Import{{"a/b", `{"$ref":"a/b"}`}}}, "!too many locations"},
	} {
		_, err := Parse(c.source)
		expect(t, c.source.Text, nil, err, c.want)
	}
}

func TestSerializedDescriptorWithEveryBuiltinImport(t *testing.T) {
	text := readingProto + "message Price { google.type.Money money = 1; }"
	fs.WalkDir(builtin, ".", func(path string, entry fs.DirEntry, _ error) error {
		if !entry.IsDir() {
			text += fmt.Sprintf("import %q;", strings.TrimPrefix(path, "builtin/"))
		}
		return nil
	})
	parsed, err := Parse(protoOf(text))
	if err != nil {
		t.Fatal(err)
	}
	serialized, _ := proto.Marshal(protodesc.ToFileDescriptorProto(parsed.Protobuf()))
	decoded, err := decoderOf(protoOf(base64.StdEncoding.EncodeToString(serialized))).Decode([]byte{0, 0, 0, 0, 1, 2, 4, 10, 2, 16, 3}, nil)
	expect(t, "Price", decoded.JSON, err, `{"money":{"currency_code":"","units":3,"nanos":0}}`)
}

// What the Avro library encodes must decode to JSON that encodes to the same bytes.
func TestAvroAgreesWithTheLibrary(t *testing.T) {
	const schema = `{"type":"record","name":"R","fields":[{"name":"l","type":{"type":"array","items":"long"}},
	 {"name":"m","type":{"type":"map","values":"bytes"}},{"name":"u","type":["null","string","double","boolean"]},
	 {"name":"f","type":"float"},{"name":"t","type":{"type":"long","logicalType":"local-timestamp-micros"}},
	 {"name":"d","type":{"type":"fixed","name":"D","size":9,"logicalType":"decimal","precision":21,"scale":1}}]}`
	library, decoder := avro.MustParse(schema), decoderOf(avroOf(schema))
	encoder, _ := NewEncoder(avroOf(schema), 1, "")
	rapid.Check(t, func(t *rapid.T) {
		want, err := library.AppendEncode([]byte{0, 0, 0, 0, 1}, map[string]any{
			"l": rapid.SliceOf(rapid.Int64()).Draw(t, "l"),
			"m": rapid.MapOfN(rapid.String(), rapid.SliceOf(rapid.Byte()), 0, 1).Draw(t, "m"),
			"u": rapid.OneOf(rapid.Just[any](nil), rapid.String().AsAny(), rapid.Float64().AsAny(), rapid.Bool().AsAny()).Draw(t, "u"),
			"f": rapid.Float32().Draw(t, "f"), "t": rapid.Int64().Draw(t, "t"), "d": fmt.Sprint(rapid.Int64().Draw(t, "d"), ".5"),
		})
		if err != nil {
			t.Fatal(err)
		}
		decoded, err := decoder.Decode(want, nil)
		if got, again := encoder.Encode(decoded.JSON); !bytes.Equal(got, want) {
			t.Fatalf("%x became %s (%v), and then %x (%v)", want, decoded.JSON, err, got, again)
		}
	})
}

func TestDecoderCachesWithinItsLimit(t *testing.T) {
	lookups := 0
	d := NewDecoder(func(Ref) (Source, error) { lookups++; return Source{}, ErrUnknownSchema })
	for id := range int32(20_000) {
		data, _ := Ref{ID: 1 + id/2}.Append(nil)
		if _, err := d.Decode(data, nil); !errors.Is(err, ErrUnknownSchema) || len(d.cache)*entryBytes > cacheBytesMax {
			t.Fatalf("%v, with %d entries", err, len(d.cache))
		}
	}
	if d.Retry(); lookups != 10_000 || d.bytes != 0 {
		t.Errorf("%d lookups, %d bytes", lookups, d.bytes)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(false, readingAvro, []byte{2, 0, 0, 0})
	f.Add(true, readingProto, []byte{2, 2, 8, 1})
	f.Fuzz(func(t *testing.T, protobuf bool, schema string, payload []byte) {
		source := avroOf(schema)
		if protobuf {
			source.Format = Protobuf
		}
		parsed, err := Parse(source)
		if err != nil {
			return
		}
		text, err := parsed.Decode(Envelope{rest: payload, payload: payload})
		if _, invalid := appendCompact(nil, text); errors.Is(err, errInternal) || err == nil && invalid != nil {
			t.Fatalf("%s: %v", text, err)
		}
	})
}
