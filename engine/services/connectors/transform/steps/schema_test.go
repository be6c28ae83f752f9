package steps

import (
	"errors"
	"io"
	"strings"
	"testing"

	"cairn/engine/format/schemafmt"
)

func TestDecodeAndEncode(t *testing.T) {
	p := start(t, file(`type = "decode"`, `type = "encode"; subject = "out"; version = 1`), Env{Schema: func(q SchemaQuery) (Schema, error) {
		switch q.Ref.ID {
		case 0:
			return Schema{ID: 9, Source: schemafmt.Source{Format: schemafmt.JSON, Text: `{"minimum":0}`}}, nil
		case 1:
			return Schema{ID: 1, Source: schemafmt.Source{Text: `"long"`}}, nil
		case 2:
			return Schema{}, ErrUnknownSchema
		}
		return Schema{}, io.ErrClosedPipe
	}})
	headers := []Header{{schemafmt.ValueHeader, []byte{0, 0, 0, 0, 1}}}
	result, err := p.Process(t.Context(), []Record{
		{Value: []byte{14}, Headers: headers}, {Offset: 1}, {Offset: 2, Value: []byte{1}, Headers: headers},
		{Offset: 3, Value: []byte{0, 0, 0, 0, 2}}, {Offset: 4, Value: []byte("7")},
	})
	out, dead := result.Records, result.DeadLetters
	if err != nil || len(out) != 2 || string(out[0].Value) != "\x00\x00\x00\x00\x097" || len(out[0].Headers) != 0 || out[1].Value != nil ||
		len(dead) != 3 || dead[0].Record.Headers[0].Key != schemafmt.ValueHeader {
		t.Fatalf("%+v, %v", result, err)
	}
	for i, reason := range []string{"step 2 (encode): minimum", "schema 2: not found", "does not start with a schema ID"} {
		if !strings.Contains(dead[i].Reason, reason) {
			t.Errorf("%q lacks %q", dead[i].Reason, reason)
		}
	}
	if _, err := p.Process(t.Context(), []Record{{Value: []byte{0, 0, 0, 0, 3}}}); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("an unavailable registry must fail the call, and not the record: %v", err)
	}
}

func TestDecodeWithASubject(t *testing.T) {
	find := func(q SchemaQuery) (Schema, error) {
		if q.Subject == "" {
			return Schema{}, ErrUnknownSchema
		}
		return Schema{ID: 4, Version: 2, Source: schemafmt.Source{Format: schemafmt.Avro, Text: `"long"`}}, nil
	}
	p := start(t, file(`type = "decode"; subject = "s"; version = 2`), Env{Schema: find})
	expect(t, process(p, record("k", 0, "\x0e"), Record{}, record("k", 0, "\x0e\x0e")),
		"7", "tombstone", "step 1 (decode): assumed schema 4: the data ends at byte 1 of 2, so it was written with another schema")
	latest, _ := Parse(file(`type = "decode"; subject = "s"`))
	if err := latest.CheckSchemas(find); err == nil || !strings.Contains(err.Error(), "Avro needs the version") {
		t.Errorf("without a version: %v", err)
	}
}

func TestEncodeReportsRounding(t *testing.T) {
	p := start(t, file(`type = "encode"; subject = "s"; version = 1`), Env{Schema: func(SchemaQuery) (Schema, error) {
		return Schema{ID: 4, Source: schemafmt.Source{Text: `"float"`}}, nil
	}})
	process(p, record("k", 0, "21.1"))
	if got := p.env.Group.Rounding(); got != nil {
		t.Errorf("without a loss of digits: %v", got)
	}
	process(p, record("k", 0, "48.20849123"), record("k", 0, "16.37208123"))
	if got := p.env.Group.Rounding(); len(got) != 1 || got[0] != "step 1 (encode)" {
		t.Errorf("got %v", got)
	}
}

func TestStepsSeeTheNumbersOfAUnion(t *testing.T) {
	find := func(q SchemaQuery) (Schema, error) {
		typ := `["null","int","long","float","double"]`
		if q.Subject == "plain" {
			typ = `"long"`
		}
		return Schema{ID: 1, Source: schemafmt.Source{Text: `{"type":"record","name":"R","fields":[{"name":"t","type":` + typ + `}]}`}}, nil
	}
	const prefix, long7 = "\x00\x00\x00\x00\x01", "\x04\x0e"
	const decode, encode = `type = "decode"`, `type = "encode"; subject = "s"; version = 1`
	for steps, want := range map[string]string{
		file(decode):         `{"t":7}`,
		file(decode, encode): prefix + long7,
		file(decode, `type = "jq"; expr = "select(.t < 9)"`, encode):        prefix + long7,
		file(decode, `type = "jq"; expr = ".t += 1"`, encode):               prefix + "\x02\x10",
		file(decode, `type = "jq"; expr = ".t |= {long: (. + 1)}"`, encode): prefix + "\x04\x10",
		file(decode, `type = "encode"; subject = "plain"; version = 1`):     prefix + "\x0e",
	} {
		expect(t, process(start(t, steps, Env{Schema: find}), record("k", 0, prefix+long7)), want)
	}
}
