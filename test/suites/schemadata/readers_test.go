//go:build schemadata

package schemadata

import (
	"io"
	"net/url"
	"strings"
	"testing"

	"cairn/test/harness"
)

// responds checks that the status, the warning or the body of a topic's route has the text.
func (s *site) responds(route, text string) {
	s.t.Helper()
	response, err := s.Request("GET", "/api/v1/topics/"+route, "", nil)
	harness.Must(s.t, err)
	body, _ := io.ReadAll(response.Body)
	if got := response.Status + " " + response.Header.Get("Warning") + string(body); !strings.Contains(got, text) {
		s.t.Errorf("%s: %s lacks %s", route, got, text)
	}
}

func TestReadersSeeTheNumbersOfAUnion(t *testing.T) {
	s := start(t, "node", "t")
	s.register("t-value", `{"type":"record","name":"R","fields":[{"name":"t","type":["null","int","long","float","double"]}]}`)
	const lines = `{"t":{"long":250}}` + "\n" + `{"t":{"float":1.5}}` + "\n"
	s.produce("t", lines, "--schema", "t-value")
	s.decodes("t", lines)
	s.decodes("t", "250\n1.5\n", "--jq", "select(.t < 1000) | .t")
	s.reports("headers,t\n", "consume", "t", "--decode", "--to-end", "--csv")
	s.responds("t/series?decode=true&field=t", `"max":250`)
	s.responds("t/summary?field=t&jq=.t<1000", `"sum":251.5`)
	s.responds("t/export?decode=true&format=csv&all_fields=true", "headers,t\n")
	s.reports(`"max":250`, "transform", "test", "--from", "t", "--steps",
		s.Cluster.File("steps.json", `[{"type":"decode"}, {"type":"window","size":"1h","fields":["t"]}]`))
}

func TestAnExportReportsUndecodedRecords(t *testing.T) {
	s := start(t, "node", "t")
	s.register("t-value", record("x"))
	s.produce("t", "\x00\x00\x00\x00\x63x\n")
	s.responds("t/export?decode=true&format=csv&fields=x", "skipped the fields of 1 record")
	s.responds("t/export?decode=true&format=csv&all_fields=true&strict=true", "409 Conflict")
	s.responds("t/export?decode=true&strict=true", "200 OK")
}

func TestFiltersMatchADecodedKey(t *testing.T) {
	s := start(t, "node", "t")
	s.register("t-key", `"string"`, "--type", "avro")
	s.produce("t", "\x00\x00\x00\x00\x01\x04m1=5\n\x00\x00\x00\x00\x01\x04m2=7\n", "--key-separator", "=")
	for _, filter := range []string{`key=m1`, `key="m1"`, `jq=$key != "m2"`, `jq=$key == "\"m1\""`, `jq=($key | fromjson) == "m1"`} {
		name, value, _ := strings.Cut(filter, "=")
		s.responds("t/summary?"+name+"="+url.QueryEscape(value), `"sum":5,`)
	}
	s.responds("t/export?decode=true&key=m1", `"value":"5"`)
	s.decodes("t", "7\n", "--jq", `select($key != "m1")`)
}
