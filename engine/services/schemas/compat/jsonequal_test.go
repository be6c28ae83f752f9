package compat

import (
	"fmt"
	"strings"
	"testing"

	"cairn/engine/format/schemafmt"
)

func TestEqualPartsAreNeverTooComplex(t *testing.T) {
	// zones has 2^30 cases.
	zones := func(note string) string {
		var all []string
		for i := range 30 {
			all = append(all, fmt.Sprintf(`{"title":%q,"anyOf":[{"required":["c%d"],"$comment":%[1]q},{"required":["f%[2]d"],"examples":[%[1]q]}]}`, note, i))
		}
		return `"description":"` + note + `","type":"object","allOf":[` + strings.Join(all, ",") + `]`
	}
	before, after := zones("old"), zones("new")
	const recursive = `,"properties":{"next":{"$ref":"#"}}}`
	for _, c := range []struct{ reader, writer, reason string }{
		{`{` + after + `}`, `{` + before + `}`, ""},
		{`{` + after + recursive, `{` + before + recursive, ""},
		{`{"properties":{"oven":{` + after + `},"n":{"type":"number"}}}`, `{"properties":{"oven":{` + before + `},"n":{"type":"integer"}}}`, ""},
		{`{"items":{"$ref":"#/definitions/o"},"definitions":{"o":{` + after + `}}}`, `{"items":{` + before + `}}`, ""},
		{`{"anyOf":[{"type":"null"},{` + after + `}]}`, `{` + before + `}`, ""},
		{`{` + after + `,"maxProperties":99}`, `{` + before + `,"maxProperties":50}`, ""},
		{`{` + after + `,"maxProperties":50}`, `{` + before + `,"maxProperties":99}`, "maxProperties"},
		{`{` + after + `,"properties":{"description":{"type":"integer"}}}`, `{` + before + `,"properties":{"description":{"type":"string"}}}`, `property "description"`},
		{`{"const":{"description":"a"}}`, `{"const":{"description":"b"}}`, "lacks the value"},
		{`{"enum":[{"title":"a"}]}`, `{"enum":[{"title":"b"}]}`, "lacks the value"},
		{`{"const":null}`, `{}`, "does not accept"},
		{`{"dependencies":{"title":["a"]}}`, `{"dependencies":{"title":["b"]}}`, "requires more"},
		{`{"$ref":"#/definitions/a","definitions":{"a":{"type":"string"}}}`, `{"$ref":"#/definitions/a","definitions":{"a":{"type":"null"}}}`, "does not accept"},
		{`{"maximum":5,"anyOf":[{"const":1},{"const":2}]}`, `{"anyOf":[{"const":1},{"const":2}],"maximum":3}`, ""},
		{`{"type":["string","null"],"anyOf":[{"type":"string"},{"type":"null"}]}`, `{"anyOf":[{"type":"string"},{"type":"null"}]}`, ""},
	} {
		if got := Check(parse(t, schemafmt.JSON, c.reader), parse(t, schemafmt.JSON, c.writer)); !strings.Contains(got, c.reason) || c.reason == "" && got != "" {
			t.Errorf("reader %.150s, writer %.150s: got %q, want %q", c.reader, c.writer, got, c.reason)
		}
	}
}

func TestInvalidDecimalsAreComparedAsBytes(t *testing.T) {
	decimal := parse(t, schemafmt.Avro, `{"type":"bytes","logicalType":"decimal","precision":64,"scale":127}`)
	if bytes := parse(t, schemafmt.Avro, `"bytes"`); Check(decimal, bytes)+Check(bytes, decimal) != "" {
		t.Error("they are incompatible")
	}
}
