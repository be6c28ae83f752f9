//go:build schemadata

package schemadata

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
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
		s.reports("line 2: the value does not fit", "produce", topic, "--schema", topic+"-value",
			"--file", s.Cluster.File("bad.jsonl", "{\"celsius\":1,\"hall\":\"\"}\n{\"celsius\":true}\n"))
		s.CLI("produce", topic, "--schema", topic+"-value", "--file", csv)
		s.produce(topic, "plain\n\x00\x00\x00\x00\x63x\n")
		s.decodes(topic, want+"plain\n\x00\x00\x00\x00\x63x\n")
		for route, part := range map[string]string{
			"records?decode=true&jq=.celsius>20":                    `{\"celsius\":21.5,\"hall\":\"7\"}"}}]`,
			"records?decode=true&search=hall":                       `"value_schema":{"id":`,
			"records?decode=true&from_offset=3":                     `"error":"schema 99: not found in the schema registry"`,
			"series?decode=true&field=celsius&skip_unreadable=true": `"max":21.5`,
			"export?decode=true&jq=.celsius>20&skip_failed=true":    `"value":"\u0000\u0000\u0000\u0000`,
			"export?decode=true&format=csv&fields=celsius":          ",21.5\n",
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
	s.reports("incompatible with subject a/b", "schema", "check", "a/b", text)
	s.reports("Compatibility is NONE", "schema", "alter", "a/b", "--compatibility", "none")
	s.reports("version 2 of subject a/b, with ID 2", "schema", "create", "a/b", text)
	s.reports(`"string"`, "schema", "get", "--id", "2")
	s.CLI("schema", "delete", "a/b", "--version", "2")
	s.reports("2 (deleted)", "schema", "describe", "a/b")
	s.reports(`"name":"x"`, "schema", "get", "a/b")
	s.reports("AVRO", "schema", "list")
	s.reports("1 subject.", "schema", "describe")
	s.reports("`cairn schema list`", "schema", "get", "other")
	s.reports("is not valid JSON: line 2", "schema", "create", "c", s.Cluster.File("c.avsc", "{\r\n,}"))
	s.reports("use --type", "schema", "create", "c", s.Cluster.File("c.json", `{"type":"string"}`))
}

func TestSteps(t *testing.T) {
	s := start(t, "node", "in")
	s.register("in-value", record("celsius"))
	create := []string{"transform", "create", "hot", "--from", "in", "--to", "out", "--steps", s.Cluster.File("steps.json", `[
		{"type":"decode","unknown_schema":"wait"}, {"type":"jq","expr":"select(.celsius > 80) | {degrees: .celsius}"},
		{"type":"encode","subject":"out-value","version":1}]`)}
	s.reports(`step 3 (encode): version 1 of subject "out-value": not found`, create...)
	s.register("out-value", `syntax = "proto3"; message Hot { int64 degrees = 1; }`)
	s.CLI(create...)
	s.produce("in", "{\"celsius\":5}\n{\"celsius\":90.5}\n{\"celsius\":90}\n", "--schema", "in-value")
	s.produce("in", "\x00\x00\x00\x00\x03{\"celsius\":99}\n")
	s.reports("waiting for schema 3", "doctor")
	s.decodes("out", "{\"degrees\":90}\n")
	s.register("late", `{"type":"object"}`)
	s.decodes("out", "{\"degrees\":90}\n{\"degrees\":99}\n")

	s.CLI("schema", "delete", "out-value")
	s.CLI("schema", "delete", "out-value", "--permanent")
	harness.Until(t, "the wait for the deleted schema", func() bool {
		s.produce("in", `{"celsius":95}`, "--schema", "in-value")
		out, _ := s.TryCLI("", "doctor")
		return strings.Contains(out, `waiting for version 1 of subject "out-value"`)
	})
	s.register("out-value", `syntax = "proto3"; message Hot { int64 degrees = 1; }`)
	s.reports(`{"degrees":95}`, "consume", "out", "--decode", "--to-end", "--committed")
}

// browse returns a topic's records as the console gets them.
func (s *site) browse(topic string) string {
	s.t.Helper()
	var body json.RawMessage
	harness.Must(s.t, s.API("GET", "/topics/"+topic+"/records?decode=true", nil, &body))
	return string(body)
}

func TestBinaryValuesAreErrorsOnlyWithASubject(t *testing.T) {
	s := start(t, "node", "counters")
	s.produce("counters", "\x00\x00\x00\x00\x63x\n\x01seventeen more bytes\n")
	for _, subject := range []string{"other-value", "counters-value"} {
		if got := s.browse("counters"); strings.Contains(got, "value_schema") {
			t.Errorf("before %s: %s", subject, got)
		}
		s.register(subject, record("x"))
	}
	if got := s.browse("counters"); strings.Count(got, "not found in the schema registry") != 2 {
		t.Errorf("with a subject: %s", got)
	}
}

func TestDecodingNeedsTheRightToReadTheSchema(t *testing.T) {
	s := start(t, "node", "my.in", "my.out")
	s.register("staff-value", record("salary"))
	s.register("my.in-value", record("celsius"))
	s.produce("my.in", `{"salary":1}`, "--schema", "staff-value")
	s.produce("my.in", `{"celsius":2}`, "--schema", "my.in-value")
	s.Cluster.Secure()
	s.Cluster.CreateUser("alice")
	s.CLI("acl", "allow", "alice", "all", "--topic", "my.*")
	alice := &site{Node: s.As("alice"), t: t}
	if got := alice.browse("my.in"); strings.Contains(got, "salary") || !strings.Contains(got, "Not authorized") || !strings.Contains(got, "celsius") {
		t.Errorf("without the ACL: %s", got)
	}
	create := func(steps string) []string {
		return []string{"transform", "create", "t", "--from", "my.in", "--to", "my.out", "--dead-letters", "my.dead", "--steps", s.Cluster.File("steps.json", steps)}
	}
	alice.reports("Not authorized", create(`[{"type":"encode","subject":"staff-value","version":1}]`)...)
	alice.CLI(create(`[{"type":"decode"}]`)...)
	s.decodes("my.out", "{\"celsius\":2}\n")
	s.reports("Not authorized", "consume", "my.dead", "--to-end", "--json")

	s.CLI("acl", "allow", "alice", "describe", "--topic", "staff")
	harness.Until(t, "the ACL", func() bool { return strings.Contains(alice.browse("my.in"), "salary") })
	s.produce("my.in", `{"salary":3}`, "--schema", "staff-value")
	s.decodes("my.out", "{\"celsius\":2}\n{\"salary\":3}\n")
}

func TestCellsKeepTheirMeaning(t *testing.T) {
	s := start(t, "node", "t")
	s.register("t-value", `syntax = "proto3"; message M { string a = 1; string b = 2; string c = 3; string d = 4; double e = 5; }`)
	produce := []string{"produce", "t", "--schema", "t-value", "--file", s.Cluster.File("t.csv", "a;b;c;d;e\n+4930123;1,10;TRUE;NA;NaN\n5;about 2;false;12;1,5\n")}
	const want = `{"a":"+4930123","b":"1,10","c":"TRUE","d":"NA","e":"NaN"}` + "\n" + `{"a":"5","b":"about 2","c":"false","d":"12","e":1.5}` + "\n"
	s.CLI(produce...)
	s.decodes("t", want)
	s.reports(want, append(produce, "--dry-run")...)
}

func TestTimeFlagsApplyToFields(t *testing.T) {
	s := start(t, "node")
	s.register("t", `{"type":"record","name":"R","fields":[{"name":"day","type":{"type":"int","logicalType":"date"}},
		{"name":"clock","type":{"type":"int","logicalType":"time-millis"}},{"name":"v","type":"float","default":0}]}`)
	s.register("u", `{"type":"object","properties":{"at":{"type":"string","format":"date-time"}}}`)
	split := []string{"produce", "t", "--schema", "t", "--dry-run", "--time-field", "day", "--time-field", "clock",
		"--time-zone", "Europe/Vienna", "--file", s.Cluster.File("t.csv", "day,clock,v\n01/03/2026,00:01,48.20849123\n14/03/2026,00:02,n/a\n")}
	s.reports(`2026-02-28T23:01:00Z	{"day":"2026-03-01","clock":60000,"v":48.208492}`, split...)
	s.reports("such as 48.20849123 to 48.208492", split...)
	s.reports(`line 3: the value does not fit the schema of t: field "v": the cell is empty`, split...)
	s.reports(`"clock":120000,"v":0}`, append(split, "--schema-defaults")...)

	// The order of the rows tells the two passes through the repeated hour apart.
	night := "at\n2026-10-25 01:50\n2026-10-25 02:10\n2026-10-25 02:50\n2026-10-25 02:10\n2026-10-25 03:10\n"
	local := []string{"produce", "u", "--schema", "u", "--dry-run", "--time-zone", "Europe/Vienna", "--file", s.Cluster.File("u.csv", night)}
	s.reports(`2026-10-25T01:10:00Z	{"at":"2026-10-25T01:10:00Z"}`, append(local, "--time-field", "at")...)
	s.reports(`{"at":"2026-10-24T23:50:00Z"}`, local...)
	s.reports("occurs twice", local...)
}

func TestLostIDsAreNotAssignedAgain(t *testing.T) {
	s := start(t, "node")
	s.register("a", record("x"))
	s.register("b", record("celsius"))
	s.CLI("schema", "alter", "a", "--compatibility", "full")
	s.Cluster.Stop()
	segments, _ := filepath.Glob(filepath.Join(s.Data(), "topics", "_schemas-0", "*.log"))
	data, err := os.ReadFile(segments[0])
	harness.Must(t, err, os.WriteFile(segments[0], bytes.Replace(data, []byte("celsius"), []byte("Celsius"), 1), 0o600))
	s.Cluster.Start()
	s.reports("with ID 3", "schema", "create", "c", s.Cluster.File("c.avsc", record("euros")))

	s.deleteRegistry()
	s.Cluster.Restart()
	s.reports("has lost the schemas with the IDs 1 to 3", "doctor")
	s.reports("with ID 4", "schema", "create", "d", s.Cluster.File("d.avsc", record("litres")))
	s.produce("_schemas", `{"id":4,"schema":"\"int\""}`, "--key", `{"keytype":"SCHEMA","subject":"d","version":1,"magic":1}`)
	s.reports("has replaced the schema with the ID 4", "doctor")
}
