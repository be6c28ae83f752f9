package schemafmt

import (
	"strings"
	"testing"
)

func TestAssumedSchemas(t *testing.T) {
	const proto = `syntax = "proto2"; message Payload { message Metric { optional string name = 1; } optional uint64 seq = 1; repeated Metric metrics = 2; reserved 3; extensions 6 to max; }`
	one, two := Source{Format: Protobuf, Text: proto}, Source{Format: Protobuf, Text: proto + ` message Other { optional int32 n = 4; }`}
	long, pair := Source{Format: Avro, Text: `"long"`}, Source{Format: Avro, Text: `{"type":"record","name":"R","fields":[{"name":"a","type":"long"},{"name":"b","type":"float"}]}`}
	named := NewDecoder(func(Ref) (Source, error) { return Source{Format: Avro, Text: `"string"`}, nil })
	for _, c := range []struct {
		choice             Choice
		data, header, want string
	}{
		{Choice{Source: one, Version: 3, Latest: true}, "\x08\x07\x12\x03\x0a\x01t", "", `{"seq":7,"metrics":[{"name":"t"}]}`},
		{Choice{Source: one}, "", "", `{"seq":null,"metrics":[]}`},
		{Choice{Source: one}, "\x08\x07\x18\x01\x30\x01", "", `{"seq":7,"metrics":[],"@unknown":"GAEwAQ=="}`}, // a reserved field and an extension
		{Choice{Source: one}, "\x20\x01", "", "message Payload has no field 4"},
		{Choice{Source: one}, "\x12\x02\x10\x01", "", "message Payload.Metric has no field 2"},
		{Choice{Source: one}, "ONLINE", "", "assumed schema 2: "},
		{Choice{Source: one}, "\x00\x00\x00\x00\x09\x02a", "", `"a"`},
		{Choice{Source: two}, "\x20\x01", "", "2 messages, such as Payload and Other"},
		{Choice{Source: two, Message: "Other"}, "\x20\x01", "", `{"n":1}`},
		{Choice{Source: long, Version: 1, Latest: true}, "\x0e", "", "7"},
		{Choice{Source: long, Version: 2, Latest: true}, "\x0e", "", "Avro needs the version"},
		{Choice{Source: long, Version: 2}, "\x00\x00\x00\x00\x02\x0e", "", "7"},
		{Choice{Source: long}, "\x00\x00\x00\x00\x09\x0e", "", "written with another schema"},
		{Choice{Source: long}, "\x02a", "\x00\x00\x00\x00\x09", `"a"`},
		{Choice{Source: pair}, "\x00\x00\x00\x80\x3f", "", `{"a":0,"b":1}`}, // it only looks like a prefix
		{Choice{Source: Source{Format: Avro, Text: `"bytes"`}}, "\x00\x00\x00\x00\x02x", "", "both with and without a prefix"},
	} {
		var decoded Decoded
		var header []byte
		if c.choice.ID = 2; c.header != "" {
			header = []byte(c.header)
		}
		a, err := Assume(c.choice)
		if err == nil {
			decoded, err = a.Decode(named, []byte(c.data), header)
		}
		if string(decoded.JSON) != c.want && (err == nil || len(c.want) < 10 || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%q: got %s, %v; want %s", c.data, decoded.JSON, err, c.want)
		}
	}
	a, _ := Assume(Choice{Source: one})
	if value, about := a.ShowValue(named, nil, nil); value != nil || about != nil {
		t.Errorf("a tombstone became %q, %v", value, about)
	}
}
