package schemafmt

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"
)

func avroRecord(name string, fields ...string) string {
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

func avroField(name, typ string) string { return fmt.Sprintf(`{"name":%q,"type":%s}`, name, typ) }

func avroUnion(branches ...string) string { return "[" + strings.Join(branches, ",") + "]" }

func avroLogical(kind, logical string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, kind, logical)
}

// convert encodes a value, and returns what a consumer gets.
func convert(t *testing.T, source Source, text string, in Input) ([]byte, error) {
	t.Helper()
	encoder, err := NewEncoder(source, 1, "")
	if err != nil {
		t.Fatalf("%s: %v", source.Text, err)
	}
	data, err := encoder.EncodeInput([]byte(text), in)
	if err != nil {
		return nil, err
	}
	return encoder.Preview(data)
}

var (
	valve          = avroField("valve", `"string"`)
	opened, closed = avroRecord("v.Opened", valve), avroRecord("v.Closed", valve)
)

func TestUnionsNameTheirBranchOnlyIfNecessary(t *testing.T) {
	const longs, enumA, enumB = `{"type":"map","values":"long"}`, `{"type":"enum","name":"A","symbols":["OFF","ON"]}`, `{"type":"enum","name":"B","symbols":["OFF","UP"]}`
	stuck := avroRecord("Stuck", valve, `{"name":"tries","type":"int","default":0}`)
	for _, c := range []struct {
		schema, in string
		branch     int
		want       string // empty if it is in
	}{
		{avroUnion(opened, closed), `{"v.Closed":{"valve":"v7"}}`, 1, ""},
		{avroUnion(opened, closed), `{"v.Opened":{"valve":"v7"}}`, 0, ""},
		{avroUnion(opened, closed), `{"valve":"v7"}`, 0, `!(v.Opened, v.Closed); name one, as in {"v.Opened": VALUE}`},
		{avroUnion(opened, closed), `{"v.Closed":{"valve":7}}`, 0, `!"valve": expected a string`},
		{avroUnion(stuck, opened), `{"valve":"v7"}`, 1, ""},
		{avroUnion(stuck, opened), `{"valve":"v7","tries":2}`, 0, ""},
		{avroUnion(stuck, opened), `{"Stuck":{"valve":"v7"}}`, 0, `{"valve":"v7","tries":0}`},
		{avroUnion(avroRecord("F", avroField("v", `"float"`)), avroRecord("D", avroField("v", `"double"`))), `{"v":0.1234567890123}`, 1, ""},
		{avroUnion(avroRecord("S", avroField("v", `"string"`)), avroRecord("L", avroField("v", `"long"`))), `{"v":5}`, 1, ""},
		{avroUnion(opened, `{"type":"map","values":"string"}`), `{"valve":"v7"}`, 0, "!several branches"},
		{avroUnion(opened, `{"type":"map","values":"string"}`), `{"pump":"v7"}`, 1, ""},
		{avroUnion(`"null"`, avroRecord("E", avroField("e", avroUnion(opened, closed))), longs), `{"e":{"valve":""}}`, 0, `!field "e": the value fits several`},
		{`["int","long"]`, `5`, 0, ""},
		{`["int","long"]`, `{"long":5}`, 1, ""},
		{`["int","long"]`, `5000000000`, 1, ""},
		{`["null","long","double"]`, `21`, 1, ""},
		{`["null","long","double"]`, `21.5`, 2, ""},
		{`["null","long","double"]`, `{"double":21}`, 2, `21.0`},
		{`["null","long","double"]`, `-0.0`, 2, ""},
		{`["null","long","double"]`, `9007199254740993.0`, 1, `9007199254740993`},
		{`["null","long"]`, `2.0`, 1, `2`},
		{`["float","double"]`, `1.5`, 1, ""},
		{`["float","double"]`, `{"float":1.5}`, 0, ""},
		{`["double","string"]`, `21`, 0, ""},
		{`["double","string"]`, `"NaN"`, 1, ""},
		{`["double","string"]`, `{"double":"NaN"}`, 0, ""},
		{`["bytes","string"]`, `"open"`, 1, ""},
		{`["bytes","string"]`, `{"bytes":"open"}`, 0, ""},
		{avroUnion(enumA, enumB), `"UP"`, 1, ""},
		{avroUnion(enumA, enumB), `"OFF"`, 0, `!as in {"A": VALUE}`},
		{avroUnion(enumA, `"string"`), `{"string":"ON"}`, 1, ""},
		{avroUnion(`"long"`, longs), `{"long":5}`, 1, ""},
		{avroUnion(`"long"`, `"double"`, longs), `{"double":5}`, 2, ""},
		{avroUnion(`"int"`, `"long"`, longs), `{"long":5}`, 1, ""},
		{avroUnion(`"int"`, `"long"`, longs), `{"map":{"long":5}}`, 2, ""},
		{avroUnion(`"int"`, `"long"`, longs), `{"int":5}`, 2, ""},
	} {
		encoder, _ := NewEncoder(avroOf(c.schema), 1, "")
		var text []byte
		data, err := encoder.Encode([]byte(c.in))
		if err == nil {
			if text, err = encoder.Preview(data); int(data[5]) != 2*c.branch {
				t.Errorf("%s takes branch %d of %s", c.in, data[5]/2, c.schema)
			}
		}
		if c.want == "" {
			c.want = c.in
		}
		expect(t, c.in+" in "+c.schema, text, err, c.want)
	}
}

func TestMessageSelectsARecordOfAUnion(t *testing.T) {
	source := avroOf(avroUnion(`"bytes"`, opened, closed))
	encoder, _ := NewEncoder(source, 1, "v.Closed")
	data, err := encoder.EncodeRow([]byte(`{"valve":7}`))
	expect(t, "a row", hex.AppendEncode(nil, data), err, "0000000001"+"04"+"0237")
	for _, name := range []string{"Closed", "bytes"} {
		_, err = NewEncoder(source, 1, name)
		expect(t, name, nil, err, "!no record with the full name")
	}
}

func TestAvroIsBoundedByBytes(t *testing.T) {
	list := func(n int, item string) string { return "[" + strings.Repeat(item+",", n-1) + item + "]" }
	array := func(items string) string { return `{"type":"array","items":` + items + `}` }
	optional := strings.Split(series(40, func(i int) string { return fmt.Sprintf(` {"name":"f%d","type":["null","int"],"default":null}`, i) }), " ")[1:]
	events := strings.Split(series(200, func(i int) string {
		return " " + avroRecord(fmt.Sprint("E", i), avroField(fmt.Sprint("e", i), `"int"`))
	}), " ")[1:]
	chain := avroRecord("A", avroField("next", avroUnion(`"null"`, `"A"`, avroRecord("B", avroField("next", `["null","A","B"]`)))))
	large := `{"valve":"` + strings.Repeat("x", probeBytesMax) + `"}`
	for _, c := range []struct{ schema, in, want string }{
		{array(avroRecord("Sparse", optional...)), list(2000, `{}`), `[{"f0":null`},
		{array(avroUnion(events...)), list(400, `{"e199":1}`), `[{"e199":1},`},
		{array(`["null","int","long","double","string"]`), list(30_000, `1`), `[1,1`},
		{chain, `{"next":` + strings.Repeat(`{"B":{"next":`, 45) + `null` + strings.Repeat(`}}`, 45) + `}`, `{"next":{"B":{"next":{"B"`},
		{avroUnion(opened, `{"type":"map","values":"int"}`), large, `{"v.Opened":{"valve":"xx`},
	} {
		text, err := convert(t, avroOf(c.schema), c.in, Input{})
		expect(t, c.in, text[:min(len(text), len(c.want))], err, c.want)
	}
}

func TestValuesAreNotChangedSilently(t *testing.T) {
	one := func(typ string) Source { return avroOf(avroRecord("R", avroField("v", typ))) }
	row, defaults := Input{Cells: true}, Input{Cells: true, Defaults: true}
	key := Input{Cells: true, NoEmptyCells: true}
	for _, c := range []struct {
		source   Source
		input    Input
		in, want string
	}{
		{one(`"double","default":0`), row, `{"v":null}`, `!or store its default with --schema-defaults`},
		{one(`"double","default":0`), defaults, `{"v":null}`, `{"v":0}`},
		{one(`"double","default":0`), row, `{}`, `{"v":0}`},
		{one(`"double"`), defaults, `{"v":""}`, `!cannot be null`},
		{one(`"boolean","default":false`), row, `{"v":""}`, `!cannot be null`},
		{one(`["double","string"]`), row, `{"v":null}`, `!cannot be null`},
		{one(`["double","null"],"default":0`), defaults, `{"v":null}`, `{"v":null}`},
		{one(`"string"`), row, `{"v":null}`, `{"v":""}`},
		{one(`"string","default":""`), row, `{"v":null}`, `{"v":""}`},
		{one(`"string","default":"OK"`), row, `{"v":null}`, `!--schema-defaults`},
		{one(`{"type":"array","items":"int"},"default":[]`), row, `{"v":null}`, `{"v":[]}`},
		{one(`["float","long"],"default":1`), Input{}, `{}`, `{"v":1.0}`},
		{one(`"string"`), key, `{"v":null}`, `!expected a string`},
		{one(`"string"`), key, `{"v":7}`, `{"v":"7"}`},
		{one(`["null","string"]`), key, `{"v":""}`, `{"v":""}`},
		{one(`["null","string"]`), key, `{"v":null}`, `{"v":null}`},
		{protoOf(`syntax = "proto3"; message M { string v = 1; }`), key, `{"v":null}`, `!as optional`},
		{protoOf(`syntax = "proto3"; message M { optional string v = 1; }`), key, `{"v":""}`, `{"v":""}`},
		{jsonOf(`{"properties":{"v":{"type":"string"}}}`), key, `{"v":null}`, `!want string`},
		{one(`"int","aliases":["a","v","a"]`), Input{}, `{"v":1}`, `{"v":1}`},
		{avroOf(`"string"`), row, `null`, `!expected a string`},
		{protoOf(`syntax = "proto3"; message M { double v = 1; }`), defaults, `{"v":null}`, `{"v":0}`},
		{protoOf(`syntax = "proto3"; message M { double v = 1; }`), row, `{}`, `!there is no such column`},
		{protoOf(`syntax = "proto3"; message M { string v = 1; }`), row, `{}`, `!--schema-defaults`},
		{protoOf(`syntax = "proto3"; message M { double v = 1; }`), defaults, `{}`, `{"v":0}`},
		{protoOf(`syntax = "proto3"; message M { optional double v = 1; }`), row, `{}`, `{"v":null}`},
		{one(`"float"`), row, `{"v":16777217}`, `!16777217 would become 16777216`},
		{one(`"float"`), row, `{"v":1e-50}`, `!would become 0`},
		{one(`"float"`), row, `{"v":1e39}`, `!32 bits`},
		{one(`"float"`), row, `{"v":100000002004087734272}`, `{"v":100000000000000000000}`},
		{one(`"double"`), row, `{"v":9007199254740993}`, `!would become`},
		{one(`"double"`), row, `{"v":-0.0e5}`, `{"v":-0}`},
		{one(`"int"`), row, `{"v":2147483648}`, `!32 bits`},
		{one(`"int"`), Input{}, `{"v":1,"v":2}`, `!"v": the field occurs twice`},
		{one(`"string"`), Input{}, `{"v":"\ud83d"}`, `!half of a surrogate pair`},
		{one(`"string"`), Input{}, `{"v":"\ud83d\ude00\\ud83d\":"}`, `{"v":"😀\\ud83d\":"}`},
		{one(avroLogical("long", "timestamp-millis")), Input{}, `{"v":"2026-03-14T10:00:00.1234Z"}`, `!more digits than a timestamp-millis`},
		{one(avroLogical("long", "timestamp-millis")), Input{}, `{"v":"2026-03-14T10:00:00.123000000000Z"}`, `{"v":"2026-03-14T10:00:00.123Z"}`},
		{one(avroLogical("long", "timestamp-nanos")), Input{}, `{"v":"2026-03-14T10:00:00.0000000001Z"}`, `!more digits`},
		{one(avroLogical("long", "timestamp-nanos")), Input{}, `{"v":"2300-01-01T00:00:00Z"}`, `!in the years`},
		{one(avroLogical("long", "timestamp-millis")), row, `{"v":"2026-03-14 10:00:00"}`, `!set --time-zone`},
		{one(avroLogical("int", "time-millis")), row, `{"v":"00:01:00.5"}`, `{"v":60500}`},
	} {
		got, err := convert(t, c.source, c.in, c.input)
		expect(t, c.in+" in "+c.source.Text, got, err, c.want)
	}
}

func TestAMissingValueIsNoEmptyString(t *testing.T) {
	one := func(typ string) Source { return avroOf(avroRecord("R", avroField("v", typ))) }
	message := func(field string) Source { return protoOf(`syntax = "proto3"; message M { ` + field + ` v = 1; }`) }
	for _, c := range []struct {
		source   Source
		defaults bool
		want     string
	}{
		{one(`"string"`), true, "!cannot be null"},
		{one(`"string","default":""`), false, "!--schema-defaults"},
		{one(`"string","default":""`), true, ""},
		{one(`["string","null"]`), false, ""},
		{message("string"), false, "!--schema-defaults"},
		{message("string"), true, ""},
		{message("optional string"), false, ""},
	} {
		encoder, _ := NewEncoder(c.source, 1, "")
		expect(t, c.source.Text, nil, encoder.CheckMissing("v", c.defaults), c.want)
	}
}

func TestRoundingIsReported(t *testing.T) {
	var got []string
	in := Input{Rounded: func(number, result string) { got = append(got, number+" to "+result) }}
	source := avroOf(`{"type":"array","items":["null","string","float"]}`)
	_, err := convert(t, source, `[21.1,48.20849123,-0.00001250,21.100000381469727,"-Infinity",6.02214076e23,0.0000000]`, in)
	expect(t, "floats", []byte(strings.Join(got, ", ")), err, "48.20849123 to 48.208492, 6.02214076e23 to 6.0221406e+23")
}

func TestInvalidLogicalTypesAreIgnored(t *testing.T) {
	const bytes, fixed = `{"type":"bytes","logicalType":`, `{"type":"fixed","name":"F","size":1,"logicalType":`
	for typ, want := range map[string]string{
		bytes + `"decimal","precision":3,"scale":1}`:                      `0.1`,
		bytes + `"decimal","precision":2147483647}`:                       `1`,
		bytes + `"decimal","precision":2147483648}`:                       `"AQ=="`,
		bytes + `"decimal","precision":64,"scale":127}`:                   `"AQ=="`,
		bytes + `"decimal","precision":64,"scale":-127}`:                  `"AQ=="`,
		bytes + `"decimal","precision":"9","scale":"2"}`:                  `"AQ=="`,
		bytes + `"decimal","precision":9.0}`:                              `"AQ=="`,
		bytes + `"decimal","precision":9,"scale":null}`:                   `"AQ=="`,
		bytes + `"decimal","precision":0}`:                                `"AQ=="`,
		bytes + `"decimal"}`:                                              `"AQ=="`,
		bytes + `"date"}`:                                                 `"AQ=="`,
		bytes + `7}`:                                                      `"AQ=="`,
		bytes + `{"name":"decimal"},"precision":[]}`:                      `"AQ=="`,
		bytes + `null}`:                                                   `"AQ=="`,
		bytes + `"decimal"},"logicalType":"decimal","precision":3`:        `1`,
		`"bytes","logicalType":"decimal","precision":3,"scale":2`:         `0.01`,
		`"bytes","logicalType":"decimal","precision":3,"scale":4`:         `"AQ=="`,
		`"bytes","logicalType":"decimal","precision":"3"`:                 `"AQ=="`,
		`"bytes","logicalType":5,"order":"DESCENDING"`:                    `"AQ=="`,
		`{"type":"string","logicalType":"decimal","precision":"x"}`:       `"\u0001"`,
		`["null",` + fixed + `"decimal","precision":2}]`:                  `1`,
		`["null",` + fixed + `"decimal","precision":3}]`:                  `"AQ=="`,
		`["null",` + fixed + `"uuid"}]`:                                   `"AQ=="`,
		`["null",` + fixed + `"duration"}]`:                               `"AQ=="`,
		`["null","int"],"logicalType":"decimal","precision":"x"`:          `-1`,
		`["null",{"type":"long","logicalType":"date","precision":"x"}]`:   `-1`,
		`["null",{"type":"int","logicalType":"timestamp-millis","a":[]}]`: `-1`,
	} {
		decoded, err := decoderOf(avroOf(avroRecord("R", avroField("v", typ)))).Decode([]byte{0, 0, 0, 0, 1, 2, 1}, nil)
		expect(t, typ, decoded.JSON, err, `{"v":`+want+`}`)
	}
}

// The schema has the form in which Kafka Connect's AvroConverter writes Debezium's change events.
func TestChangeEventOfKafkaConnect(t *testing.T) {
	const schema = `{"type":"record","name":"Envelope","namespace":"plant.ERP.ORDERS","fields":[
	 {"name":"before","type":["null",{"type":"record","name":"Value","fields":[
	  {"name":"ID","type":{"type":"bytes","scale":127,"precision":64,"connect.version":1,"connect.parameters":{"scale":"127"},
	   "connect.name":"org.apache.kafka.connect.data.Decimal","logicalType":"decimal"}},
	  {"name":"PRICE","type":[{"type":"bytes","scale":2,"precision":9,"connect.version":1,"connect.default":"\u0000",
	   "connect.parameters":{"scale":"2","connect.decimal.precision":"9"},"connect.name":"org.apache.kafka.connect.data.Decimal","logicalType":"decimal"},"null"],"default":"\u0000"},
	  {"name":"WEIGHT","type":["null",{"type":"record","name":"VariableScaleDecimal","namespace":"io.debezium.data",
	   "fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}],"connect.version":1,"connect.name":"io.debezium.data.VariableScaleDecimal"}],"default":null},
	  {"name":"DUE","type":{"type":"long","connect.version":1,"connect.name":"io.debezium.time.MicroTimestamp"}}],
	  "connect.name":"plant.ERP.ORDERS.Value"}],"default":null},
	 {"name":"after","type":["null","Value"],"default":null},{"name":"op","type":"string"}],"connect.version":2}`
	const event = `{"before":null,"after":{"ID":"AQ==","PRICE":12.50,"WEIGHT":{"scale":1,"value":"Dw=="},"DUE":1773482400000000},"op":"c"}`
	got, err := convert(t, avroOf(schema), event, Input{})
	expect(t, "the event", got, err, event)
}

func FuzzEncode(f *testing.F) {
	f.Add(avroUnion(opened, closed, `"int"`, `"double"`), `{"v.Closed":{"valve":"\ud83d\ude00"}}`)
	f.Fuzz(func(t *testing.T, schema, text string) {
		encoder, err := NewEncoder(avroOf(schema), 1, "")
		if err != nil {
			return
		}
		if _, err := encoder.EncodeRow([]byte(text)); err != nil && strings.HasPrefix(err.Error(), errInternal.Error()) {
			t.Fatal(err)
		}
	})
}
