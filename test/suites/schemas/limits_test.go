//go:build schemas

package schemas

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"cairn/test/harness"
)

// repeated joins the results of a format, which gets i and i+1, for each i below n.
func repeated(n int, format string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = fmt.Sprintf(format, i, i+1)
	}
	return strings.Join(items, ",")
}

func TestExtremeSchemas(t *testing.T) {
	r := start(t, harness.Config{Flags: []string{"--memory", "64MiB"}}).at(0)
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a $ref was fetched") }))
	defer server.Close()
	nested := func(open, inner, end string) string {
		return strings.Repeat(open, 20_000) + inner + strings.Repeat(end, 20_000)
	}
	for name, c := range map[string]struct {
		typ, text string
		// first is the code of the registration, and second that of a version with EDIT replaced.
		first, second int
	}{
		"oversized":     {"AVRO", avroWith(strings.Repeat("a", 5<<20)), 413, 0},
		"many values":   {"JSON", `{"enum":[` + repeated(100_000, "%[1]d") + `]}`, 42201, 0},
		"deep Avro":     {"AVRO", nested(`{"type":"array","items":`, `"int"`, "}"), 42201, 0},
		"deep JSON":     {"JSON", nested(`{"not":`, "{}", "}"), 42201, 0},
		"deep Protobuf": {"PROTOBUF", nested("message A {", "", "}"), 42201, 0},
		"huge number":   {"JSON", `{"maximum":1e999999999}`, 42201, 0},
		"URL":           {"JSON", `{"$ref":"` + server.URL + `/a.json"}`, 42201, 0},
		"file":          {"JSON", `{"$ref":"file://` + harness.File(t, "a.json", "{}") + `"}`, 42201, 0},
		"import":        {"PROTOBUF", `import "` + harness.File(t, "a.proto", "message A {}") + `";`, 42201, 0},

		"cyclic Avro":     {"AVRO", `{"type":"record","name":"A","doc":"EDIT","fields":[{"name":"a","type":["null","A"]}]}`, 200, 200},
		"cyclic JSON":     {"JSON", `{"title":"EDIT","properties":{"a":{"$ref":"#"}}}`, 200, 200},
		"cyclic Protobuf": {"PROTOBUF", `syntax = "proto3"; message A { A EDIT = 1; }`, 200, 200},
		"wide Avro":       {"AVRO", `{"type":"record","name":"A","doc":"EDIT","fields":[` + repeated(4000, `{"name":"f%[1]d","type":"int"}`) + `]}`, 200, 200},
		"doubling Avro": {"AVRO", `[{"type":"record","name":"R0","doc":"EDIT","fields":[]},` +
			repeated(60, `{"type":"record","name":"R%[2]d","fields":[{"name":"a","type":"R%[1]d"},{"name":"b","type":"R%[1]d"}]}`) + `]`, 200, 200},
		"doubling JSON": {"JSON", `{"title":"EDIT","items":{"$ref":"#/definitions/d60"},"definitions":{"d0":{},` +
			repeated(60, `"d%[2]d":{"properties":{"a":{"$ref":"#/definitions/d%[1]d"},"b":{"$ref":"#/definitions/d%[1]d"}}}`) + `}}`, 200, 200},
		"retitled unions": {"JSON", `{"title":"EDIT","allOf":[` + repeated(60, `{"anyOf":[{"required":["a%d"]},{"required":["b%d"]}]}`) + `]}`, 200, 200},
		"many unions":     {"JSON", `{"allOf":[{"required":["EDIT"]},` + repeated(60, `{"anyOf":[{"required":["a%d"]},{"required":["b%d"]}]}`) + `]}`, 200, 40901},
	} {
		began := time.Now()
		r.want(c.first, "POST", versionsOf(name), object{"schemaType": c.typ, "schema": c.text})
		if c.second != 0 {
			r.want(c.second, "POST", versionsOf(name), object{"schemaType": c.typ, "schema": strings.Replace(c.text, "EDIT", "edited", 1)})
		}
		t.Log(name, time.Since(began).Round(time.Millisecond))
	}
	r.want(42201, "POST", versionsOf("self"), object{"schema": avroWith("a"), "references": referenceTo("Reading", "self")})
	r.want(42208, "POST", versionsOf("a\x1b[2J"), object{"schema": avroWith("a")})
}

func TestManyIdleClients(t *testing.T) {
	c := start(t, harness.Config{})
	for range 300 {
		c.at(0).register("a", avroWith("a"))
	}
}

func TestTenThousandSchemas(t *testing.T) {
	const count, addedBytesMax = 10_000, 16_000_000
	c := start(t, harness.Config{Cgroup: true, Flags: []string{"--memory", "64MiB"}})
	r, n := c.at(0), c.Nodes[0]
	schema := func(i int) string {
		return fmt.Sprintf(`{"type":"record","name":"Reading%d","namespace":"plant","fields":[%s]}`, i, repeated(10, `{"name":"sensor%[1]d","type":"double"}`))
	}
	r.wantBody("/subjects", "[]")
	empty := n.AnonymousBytes()
	measure := func(when string) {
		t.Logf("%s: %d bytes more than the %d of an empty registry", when, n.AnonymousBytes()-empty, empty)
		harness.Eventually(t, "the memory "+when, func() error {
			added := n.AnonymousBytes() - empty
			return harness.Expect(added <= addedBytesMax, "the schemas add %d bytes", added)
		})
	}
	busy := int64(math.MaxInt64) // the lowest of the last samples, because a compaction may run
	for i := 1; i <= count; i++ {
		r.register(fmt.Sprintf("topic%d-value", i), schema(i))
		if i >= count-500 && i%50 == 0 {
			busy = min(busy, n.AnonymousBytes()-empty)
		}
	}
	if t.Log("during the last registrations:", busy); busy > addedBytesMax {
		t.Errorf("during the last registrations, the schemas add %d bytes", busy)
	}
	measure("after the registrations")
	c.Restart()
	r.wantBody(pathOfID(count)+"/schema", schema(count))
	measure("after a restart")

	for i := 0; ; i++ { // at the limit, known schemas and deletions still work
		got, err := r.try("POST", versionsOf("large"), object{"schema": fmt.Sprintf(`{"type":"record","name":"R","fields":[],"doc":"%0200000d"}`, i)})
		if harness.Must(t, err, harness.Expect(i < 100, "there is no limit")); got.Code == 42205 {
			break
		}
	}
	c.awaitFinding("schemas-full")
	c.awaitFinding(`the largest subject is "large"`)
	r.register("topic1-value", schema(1))
	r.want(200, "DELETE", "/subjects/large", nil)
	r.want(200, "DELETE", "/subjects/large?permanent=true", nil)
	r.register("large", fmt.Sprintf(`{"type":"record","name":"R","fields":[],"doc":"%0400000d"}`, 0))
}

func (c *cluster) awaitFinding(code string) {
	harness.Eventually(c.t, code, func() error {
		var report any
		err := c.Any().API("GET", "/doctor", nil, &report)
		return harness.Expect(strings.Contains(fmt.Sprint(report), code), "doctor: %v, %v", report, err)
	})
}
