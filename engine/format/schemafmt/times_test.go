package schemafmt

import (
	"testing"

	"cairn/engine/format/timefield"
)

func TestTimesApplyToEveryFormat(t *testing.T) {
	zone, _ := timefield.LoadZone("Europe/Vienna")
	parser, _ := timefield.New(timefield.Options{Format: "s", Zone: zone})
	in := Input{Times: &timefield.Row{Parser: parser, Names: []string{"at"}, Text: "1773482400"}}
	micros := avroLogical("long", "timestamp-micros")
	const dateTime = `{"type":"string","format":"date-time"}`
	const properties = `"properties":{"at":{"$ref":"#/definitions/t"},"n":{"type":"integer"},"seen":{"items":{"oneOf":[{"type":"null"},` + dateTime + `]}}},"definitions":{"t":` + dateTime + `}}`
	for _, source := range []Source{
		avroOf(avroRecord("R", avroField("at", avroUnion(`"null"`, micros)), avroField("n", `"int"`), avroField("seen", `{"type":"array","items":`+micros+`}`))),
		protoOf(`syntax = "proto3"; import "google/protobuf/timestamp.proto";
		 message R { google.protobuf.Timestamp at = 1; int32 n = 2; repeated google.protobuf.Timestamp seen = 3; }`),
		jsonOf(`{` + properties),
		jsonOf(`{"$schema":"https://json-schema.org/draft/2020-12/schema",` + properties),
	} {
		for text, want := range map[string]string{
			`{"at":1773482400,"n":1773482400,"seen":["14.03.1960 10:00:00.123456",1773482401]}`: `{"at":"2026-03-14T10:00:00Z","n":1773482400,"seen":["1960-03-14T09:00:00.123456Z","2026-03-14T10:00:01Z"]}`,
			`{"at":1773482400,"n":1,"seen":["2026-03-29 02:30"]}`:                               `!field "seen.0": "2026-03-29 02:30" does not exist`,
		} {
			got, err := convert(t, source, text, in)
			expect(t, source.Text, got, err, want)
		}
	}
	for _, c := range []struct {
		source   Source
		in, want string
	}{
		{avroOf(avroLogical("long", "local-timestamp-millis")), `1773482400`, `"2026-03-14T11:00:00"`},
		{avroOf(avroLogical("long", "timestamp-nanos")), `1773482400.123456789`, `"2026-03-14T10:00:00.123456789Z"`},
		{avroOf(avroLogical("long", "timestamp-millis")), `1773482400.1234`, `!more digits`},
		{avroOf(avroLogical("long", "time-micros")), `"1:00 AM"`, `3600000000`},
		{avroOf(avroLogical("int", "date")), `"14.03.1960"`, `"1960-03-14"`},
		{jsonOf(`{"format":"date"}`), `"14.03.1960"`, `"1960-03-14"`},
		{jsonOf(`{"additionalProperties":` + dateTime + `}`), `{"b":"2026-03-14T11:00:00+01:00","a":null}`, `!want string`},
		{jsonOf(`{"additionalProperties":{"format":"date-time"}}`), `{"b":"2026-03-14T11:00:00+01:00","a":null}`, `{"b":"2026-03-14T11:00:00+01:00","a":null}`},
		{jsonOf(`{"anyOf":[` + dateTime + `,{"type":"integer"}]}`), `1773482400`, `1773482400`},
	} {
		got, err := convert(t, c.source, c.in, in)
		expect(t, c.source.Text, got, err, c.want)
	}
}
