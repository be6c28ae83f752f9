//go:build schemadata

package schemadata

import (
	"io"
	"strings"
	"testing"

	"cairn/test/harness"
)

func TestPayloadsWithoutAPrefix(t *testing.T) {
	const want = "{\"seq\":7,\"celsius\":21}\n"
	s := start(t, "node", "in", "avro")
	s.CLI("topic", "alter", "in", "--config", "cairn.key.index=true")
	s.register("devices", `syntax = "proto3"; message Birth { string name = 3; } message Data { int64 seq = 1; int32 celsius = 2; }`)
	s.produce("in", "\x08\x07\x10\x15", "--key", "k")
	s.decodes("in", want, "--schema", "devices", "--schema-message", "Data")
	s.reports(want, "get", "in", "k", "--schema", "devices", "--schema-message", "Data", "--schema-version", "1")
	s.reports("name the message", "consume", "in", "--to-end", "--schema", "devices")
	s.reports("`cairn schema list`", "consume", "in", "--to-end", "--schema", "typo")
	for route, part := range map[string]string{
		"records?schema=devices&schema_message=Data&jq=.celsius>20":           `\"celsius\":21`,
		"key?key=k&schema=devices&schema_message=Data":                        `\"celsius\":21`,
		"series?schema=devices&schema_message=Data&field=celsius":             `"max":21`,
		"export?schema=devices&schema_message=Data&format=csv&fields=celsius": ",21\n",
		"records?schema=devices&schema_message=Birth":                         "message Birth has no field 1",
		"records?schema=devices&schema_version=2":                             "schema_not_found",
		"records?schema_message=Data":                                         "need the parameter schema",
	} {
		response, err := s.Request("GET", "/api/v1/topics/in/"+route, "", nil)
		harness.Must(t, err)
		if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), part) {
			t.Errorf("%s: %s lacks %s", route, body, part)
		}
	}
	create := func(from, step string) []string {
		return []string{"transform", "create", from, "--from", from, "--to", from + ".json", "--steps", s.Cluster.File("steps.json", "["+step+"]")}
	}
	s.reports(`the latest version of subject "typo": not found`, create("in", `{"type":"decode","subject":"typo"}`)...)
	s.CLI(create("in", `{"type":"decode","subject":"devices","message":"Data"}`)...)
	s.decodes("in.json", want)

	// A further Avro version stops the transform until its step names one.
	s.register("count", `"int"`, "--type", "avro")
	s.CLI(create("avro", `{"type":"decode","subject":"count"}`)...)
	s.produce("avro", "\x0e")
	s.decodes("avro.json", "7\n")
	s.register("count", `"long"`, "--type", "avro")
	harness.Until(t, "the finding", func() bool {
		s.produce("avro", "\x0e")
		out, _ := s.TryCLI("", "doctor")
		return strings.Contains(out, "Avro needs the version")
	})
	s.CLI("transform", "update", "avro", "--steps", s.Cluster.File("steps.json", `[{"type":"decode","subject":"count","version":1}]`))
	s.produce("avro", "\x10")
	s.reports("8\n", "consume", "avro.json", "--to-end", "--committed")
}
