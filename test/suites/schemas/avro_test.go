//go:build schemas

package schemas

import (
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"strings"
	"testing"

	"cairn/test/harness"
)

var avroPairs = flag.Int("schemas.pairs", 5000, "the number of pairs of Avro schemas that Java judges too")

// avroGenerator derives each choice from its place in the schema. So the variants of a seed differ in
// a few places, as versions do.
type avroGenerator struct {
	seed, variant int
	defined       []string
}

func (g *avroGenerator) choose(place string, n int) int {
	if own := sha256.Sum256(fmt.Append(nil, g.seed, place, "/", g.variant)); own[0] < 5 {
		return int(own[1]) % n
	}
	return int(sha256.Sum256(fmt.Append(nil, g.seed, place))[0]) % n
}

func (g *avroGenerator) named(kind, place string) object {
	namespace, name := []string{"a", "b"}[g.choose(place+"space", 2)], []string{"N", "M"}[g.choose(place+"name", 2)]+place
	g.defined = append(g.defined, namespace+"."+name)
	aliases := [][]string{{}, {"N" + place, "M" + place}, {"a.N" + place, "b.M" + place}}[g.choose(place+"aliases", 3)]
	return object{"type": kind, "name": name, "namespace": namespace, "aliases": aliases}
}

// typ returns a type, and the name under which it can occur only once in a union.
func (g *avroGenerator) typ(place string, inUnion bool) (any, string) {
	kinds := []string{"primitive", "primitive", "logical", "enum", "fixed", "reference", "array", "map", "record", "record", "union", "union"}
	switch {
	case place == "":
		kinds = kinds[7:11]
	case len(place) > 3:
		kinds = kinds[:6]
	case inUnion:
		kinds = kinds[:10]
	}
	own := len(g.defined)
	var t object
	switch kind := kinds[g.choose(place+"kind", len(kinds))]; {
	case kind == "union":
		return g.union(place), kind
	case kind == "array" || kind == "map":
		inner, _ := g.typ(place+"0", false)
		return object{"type": kind, map[string]string{"array": "items", "map": "values"}[kind]: inner}, kind
	case kind == "reference" && own > 0:
		name := g.defined[g.choose(place+"target", own)]
		return name, name
	case kind == "logical": // a seed has one scale and one time type, because cairn compares them and Java does not
		times := []object{{"type": "int", "logicalType": "time-millis"}, {"type": "long", "logicalType": "timestamp-millis"}}
		t = []object{
			times[g.seed%2], {"type": "string", "logicalType": "uuid"},
			{"type": "bytes", "logicalType": "decimal", "precision": 5 + g.choose(place+"precision", 3), "scale": 2},
		}[g.choose(place+"logical", 3)]
		return t, t["type"].(string)
	case kind == "fixed":
		t = g.named(kind, place)
		t["size"] = 1 + g.choose(place+"size", 2)
	case kind == "enum":
		t = g.named(kind, place)
		if t["symbols"] = []string{"A", "B", "C"}[:1+g.choose(place+"symbols", 3)]; g.choose(place+"fallback", 3) == 0 {
			t["default"] = "A"
		}
	case kind == "record":
		t = g.named(kind, place)
		t["fields"] = g.fields(place)
	default:
		name := []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}[g.choose(place+"primitive", 8)]
		return name, name
	}
	return t, g.defined[own]
}

func (g *avroGenerator) union(place string) (branches []any) {
	seen := map[string]bool{}
	for i := range 1 + g.choose(place+"branches", 4) {
		before := len(g.defined)
		if t, name := g.typ(fmt.Sprint(place, i), true); seen[name] {
			g.defined = g.defined[:before]
		} else {
			branches, seen[name] = append(branches, t), true
		}
	}
	return branches
}

func (g *avroGenerator) fields(place string) []object {
	all := []object{}
	for i := range 4 {
		at := fmt.Sprint(place, i)
		if g.choose(at+"present", 3) == 0 {
			continue
		}
		names, chosen := []string{"f" + at, "g" + at}, g.choose(at+"field", 2)
		field := object{"name": names[chosen]}
		field["type"], _ = g.typ(at, false)
		if g.choose(at+"alias", 2) == 0 {
			field["aliases"] = []string{names[1-chosen]}
		}
		if g.choose(at+"default", 2) == 0 {
			field["default"] = nil // registries do not validate defaults
		}
		all = append(all, field)
	}
	return all
}

func generateAvro(seed, variant int) string {
	t, _ := (&avroGenerator{seed: seed, variant: variant}).typ("", false)
	text, _ := json.Marshal(t)
	return string(text)
}

// runJava runs a program of testdata with Avro's library, and returns its output.
func runJava(t *testing.T, program string, lines []string) string {
	classes := harness.Download(t, "need javac openjdk-17-jdk-headless; maven_jars avro-1.12.2 org.apache.avro:avro:1.12.2", "$cache/avro-1.12.2/libs/*")
	return harness.Output(t, strings.Join(lines, "\n"),
		"java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", classes, harness.Source(t, "test/suites/schemas/testdata/"+program))
}

func TestLookupsFindWhatJavaPrints(t *testing.T) {
	r := start(t, harness.Config{}).at(0)
	var written []string
	for _, field := range []string{
		`"type":"double","default":0.00010,"order":"ASCENDING","aliases":["b","a","c"]`,
		`"type":"float","default":"1.5","doc":null,"order":"Descending"`,
		`"type":"double","default":"NaN","range":[1e3,-0.0,12345678901234567890]`,
		`"type":{"type":"array","name":"n","doc":"d","items":{"type":"int","doc":"d","size":4}}`,
		`"type":{"type":"bytes","logicalType":"decimal","precision":64,"scale":127}`,
		`"type":{"type":"bytes","logicalType":"decimal","precision":"9","scale":"2"}`,
		`"type":["null",{"type":"enum","name":"E","namespace":"","aliases":["x.Old","Old"],"symbols":["A"],"default":"A"},"R"]`,
	} {
		written = append(written, `{"type":"record","name":"R","namespace":"a","aliases":["a.Old"],"fields":[{"name":"f",`+field+`}]}`)
	}
	for seed := range 200 {
		written = append(written, generateAvro(seed, 0))
	}
	printed := strings.Split(strings.TrimSpace(runJava(t, "Printed.java", written)), "\n")
	if len(printed) != len(written) {
		t.Fatalf("Java has printed %d of %d schemas", len(printed), len(written))
	}
	for i, text := range written {
		subject := fmt.Sprint("s", i)
		id := r.register(subject, text).ID
		if found, err := r.try("POST", "/subjects/"+subject, object{"schema": printed[i]}); err != nil || found.ID != id {
			t.Errorf("%s\ndoes not find\n%s: %s, %v", printed[i], text, found.Body, err)
		}
	}
}

func TestAvroVerdictsEqualJavas(t *testing.T) {
	r := start(t, harness.Config{}).at(0)
	var pairs []string
	var ours []reply
	for seed := 0; len(pairs) < *avroPairs; seed++ {
		subject, writer := fmt.Sprint("s", seed), generateAvro(seed, 0)
		r.register(subject, writer)
		seen := map[string]bool{writer: true}
		for variant := 1; variant <= 40 && len(seen) <= 5 && len(pairs) < *avroPairs; variant++ {
			if reader := generateAvro(seed, variant); !seen[reader] {
				pairs, seen[reader] = append(pairs, reader+"\t"+writer), true
				ours = append(ours, r.want(200, "POST", "/compatibility"+versionsOf(subject)+"/1", object{"schema": reader}))
			}
		}
	}
	verdicts := strings.Fields(runJava(t, "Verdicts.java", pairs))
	counts := map[string]int{}
	for i, verdict := range verdicts {
		if counts[verdict]++; ours[i].Compatible != (verdict == "COMPATIBLE") {
			t.Errorf("Java says %s, and cairn %s, for the reader and writer %s", verdict, ours[i].Body, pairs[i])
		}
	}
	if t.Log(counts); len(verdicts) != len(pairs) || min(counts["COMPATIBLE"], counts["INCOMPATIBLE"]) < len(pairs)/5 {
		t.Errorf("the verdicts on %d pairs are incomplete or one-sided", len(pairs))
	}
}
