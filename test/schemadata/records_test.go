//go:build schemadata

package schemadata

import (
	"io"
	"strings"
	"testing"

	"cairn/test/harness"
)

func TestFormats(t *testing.T) {
	s := start(t, "node", "avro", "proto", "json")
	csv := s.Cluster.File("readings.csv", "\ufeffcelsius;hall\r\n21,5;7\r\n0;8\r\n")
	const want = `{"celsius":21.5,"hall":"7"}` + "\n" + `{"celsius":0,"hall":"8"}` + "\n"
	for topic, schema := range map[string]string{
		"avro":  "\ufeff" + `{"type":"record","name":"R","fields":[{"name":"celsius","type":"float"},{"name":"hall","type":"string"}]}`,
		"proto": "syntax = \"proto3\";\r\nmessage R { float celsius = 1; string hall = 2; }",
		"json":  `{"type":"object","properties":{"celsius":{"type":"number"},"hall":{"type":"string"}}}`,
	} {
		s.register(topic+"-value", schema)
		s.says("line 2: the value does not fit", "produce", topic, "--schema", topic+"-value",
			"--file", s.Cluster.File("bad.jsonl", "{\"celsius\":1,\"hall\":\"\"}\n{\"celsius\":true}\n"))
		s.CLI("produce", topic, "--schema", topic+"-value", "--file", csv)
		s.produce(topic, "plain\n\x00\x00\x00\x00\x63x\n")
		s.decodes(topic, want+"plain\n\x00\x00\x00\x00\x63x\n")
		for route, part := range map[string]string{
			"records?decode=true&jq=.celsius>20":           `{\"celsius\":21.5,\"hall\":\"7\"}"}}]`,
			"records?decode=true&search=hall":              `"value_schema":{"id":`,
			"records?decode=true&from_offset=3":            `"error":"schema 99: not found in the schema registry"`,
			"series?decode=true&field=celsius":             `"max":21.5`,
			"export?decode=true&jq=.celsius>20":            `"value":"\u0000\u0000\u0000\u0000`,
			"export?decode=true&format=csv&fields=celsius": ",21.5\n",
		} {
			response, err := s.Request("GET", "/api/v1/topics/"+topic+"/"+route, "", nil)
			harness.Must(t, err)
			if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), part) {
				t.Errorf("%s of %s: %s lacks %s", route, topic, body, part)
			}
		}
	}
	s.decodes("avro", want, "--max", "2", "--address", "http://"+s.HTTP)
	s.Cluster.Secure()
	s.Cluster.CreateUser("reader")
	s.CLI("acl", "allow", "reader", "read", "--topic", "avro")
	(&site{Node: s.As("reader"), t: t}).decodes("avro", want, "--max", "2", "--ca", s.Cluster.File("ca.pem", s.Cluster.CA))
}

func TestSchemaCommands(t *testing.T) {
	s := start(t, "node")
	text := s.Cluster.File("text.avsc", `"string"`)
	s.register("a/b", record("x"))
	s.says("incompatible with subject a/b", "schema", "check", "a/b", text)
	s.says("Compatibility is NONE", "schema", "alter", "a/b", "--compatibility", "none")
	s.says("version 2 of subject a/b, with ID 2", "schema", "create", "a/b", text)
	s.says(`"string"`, "schema", "get", "--id", "2")
	s.CLI("schema", "delete", "a/b", "--version", "2")
	s.says("2 (deleted)", "schema", "describe", "a/b")
	s.says(`"name":"x"`, "schema", "get", "a/b")
	s.says("AVRO", "schema", "list")
	s.says("1 subject.", "schema", "describe")
	s.says("`cairn schema list`", "schema", "get", "other")
	s.says("use --type", "schema", "create", "c", s.Cluster.File("c.json", `{"type":"string"}`))
}

func TestSteps(t *testing.T) {
	s := start(t, "node", "in")
	s.register("in-value", record("celsius"))
	create := []string{"transform", "create", "hot", "--from", "in", "--to", "out", "--steps", s.Cluster.File("steps.json", `[
		{"type":"decode","unknown_schema":"wait"}, {"type":"jq","expr":"select(.celsius > 80) | {degrees: .celsius}"},
		{"type":"encode","subject":"out-value","version":1}]`)}
	s.says(`step 3 (encode): version 1 of subject "out-value": not found`, create...)
	s.register("out-value", `syntax = "proto3"; message Hot { int64 degrees = 1; }`)
	s.CLI(create...)
	s.produce("in", "{\"celsius\":5}\n{\"celsius\":90.5}\n{\"celsius\":90}\n", "--schema", "in-value")
	s.produce("in", "\x00\x00\x00\x00\x03{\"celsius\":99}\n")
	s.says("waiting for schema 3", "doctor")
	s.decodes("out", "{\"degrees\":90}\n")
	s.register("late", `{"type":"object"}`)
	s.decodes("out", "{\"degrees\":90}\n{\"degrees\":99}\n")
}
