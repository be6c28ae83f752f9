package main

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func TestWhatIsLost(t *testing.T) {
	was := Facts{"a": "1", "b": "2", "c": "3"}
	if lost := was.Lost(Facts{"a": "1", "b": "2", "c": "3", "d": "4"}); len(lost) != 0 {
		t.Error(lost)
	}
	if lost := was.Lost(Facts{"a": "1", "b": "x"}); !slices.Equal(lost, []string{"b was 2 and is x", "c is missing; it was 3"}) {
		t.Error(lost)
	}
}

const helpPage = `Create topics

Usage:
  cairn topic create TOPIC… [flags]

Available Commands:
  below       Something

Examples:
  cairn topic create sensors --nonsense 3

Flags:
      --config stringArray   setting=value, repeated
  -h, --help                 help for create
  -p, --partitions int32     number of partitions (default -1)

Global Flags:
      --json               print JSON for machines, one value a line
`

func TestHelpIsRead(t *testing.T) {
	one, below := parseHelp(helpPage)
	if !slices.Equal(one.flags, []flagHelp{{"config", "", "stringArray", ""}, {"partitions", "p", "int32", "-1"}}) ||
		!slices.Equal(one.inherited, []flagHelp{{"json", "", "", ""}}) || !slices.Equal(below, []string{"below"}) {
		t.Errorf("%+v, below %v", one, below)
	}
}

const wrappedHelpPage = `Findings by severity:
  bad   a problem

Usage:
  cairn doctor COMMAND

Run a node:
  below  Something that is
         wrapped

Flags:
      --a-very-long-name string
                   a file (default
                   "a b")

Connection flags:
  -b, --bootstrap string  servers
`

func TestWrappedHelpIsRead(t *testing.T) {
	one, below := parseHelp(wrappedHelpPage)
	bootstrap := []flagHelp{{"bootstrap", "b", "string", ""}}
	one.inherit(&command{flags: bootstrap})
	if !slices.Equal(one.flags, []flagHelp{{"a-very-long-name", "", "string", `"a b"`}}) ||
		!slices.Equal(one.inherited, bootstrap) || !slices.Equal(below, []string{"below"}) {
		t.Errorf("%+v, below %v", one, below)
	}
}

func TestNamedConnectionFlagsAreRead(t *testing.T) {
	one, below := parseHelp("Usage:\n  cairn join\n\nFlags:\n      --data int  own\n\n" + connectionHeading + "\n  --bootstrap, --user\n")
	shared := []flagHelp{{"bootstrap", "b", "string", "x"}, {"http", "", "string", ""}, {"data", "", "string", ""}, {"user", "u", "string", ""}}
	one.addOffered(shared, []string{"--bootstrap", "-b", "--data", "--user"})
	if !slices.Equal(one.flags, []flagHelp{{"data", "", "int", ""}, shared[0], {"user", "", "string", ""}}) || below != nil {
		t.Errorf("%+v, below %v", one, below)
	}
}

// A released flag that no line has is found, also where a command above defines it.
func TestWhatNoLineRuns(t *testing.T) {
	all := commands{
		"":        {flags: []flagHelp{{name: "json"}}},
		"topic":   {flags: []flagHelp{{name: "bootstrap"}}},
		"topic a": {flags: []flagHelp{{name: "partitions", short: "p"}, {name: "config"}}},
		"start":   {flags: []flagHelp{{name: "lan"}}},
	}
	if unused := all.unused([]string{"echo 1 | cairn topic a x -p 3 --config=y --bootstrap z | sort --json", "X=1 serve --lan"}); !slices.Equal(unused, []string{"no line runs cairn  with --json"}) {
		t.Errorf("%q", unused)
	}
	if unused := all.unused([]string{"cairn start --json"}); len(unused) != 5 {
		t.Errorf("%q", unused)
	}
}

func TestShapes(t *testing.T) {
	f := Facts{}
	if !f.shapeOf("x", `{"a":1,"b":[{"c":"d"}],"n":null,"/path/of/a":true}`+"\n"+`{"e":{}}`) || f.shapeOf("y", "no JSON") || f.shapeOf("z", `{"a":`) {
		t.Error("JSON is not told from other text")
	}
	for about, want := range map[string]string{"x.a": "a float64", "x.b": "a list", "x.b[].c": "a string", "x.*": "a bool"} {
		if f[about] != want {
			t.Errorf("%s: %q, want %q", about, f[about], want)
		}
	}
}

func TestMetricsHaveTheirLabels(t *testing.T) {
	f := Facts{}
	f.metrics("# TYPE a_total counter\na_total{api=\"Fetch\",dir=\"/data/1\"} 3\nb 4\nc_bucket{vmrange=\"1...2\"} 1\n")
	for _, about := range []string{"type of metric a_total", "metric a_total{api=Fetch,dir=*}", "metric b{}", "metric c_bucket{vmrange=*}"} {
		if f[about] == "" {
			t.Errorf("%s is missing in %v", about, f)
		}
	}
}

func TestDifferences(t *testing.T) {
	list := "# comment\n\nabc flag --x of * # renamed\n* metric * # gone\nother page / # moved\n"
	all, err := readDifferences(list, "abc")
	if err != nil || len(all) != 2 {
		t.Fatal(all, err)
	}
	if rest := unwanted([]string{"flag --x of cairn is missing", "flag --xy", "page / is missing"}, all); !slices.Equal(rest, []string{"flag --xy", "page / is missing"}) || !all[0].used || all[1].used {
		t.Error(rest)
	}
	if _, err := readDifferences("abc flag --x\n", "abc"); err == nil {
		t.Error("an entry without a reason passes")
	}
	if _, err := readDifferences(differenceList, "cd9cfdc"); err != nil {
		t.Error(err)
	}
}

func TestAPIChanges(t *testing.T) {
	const description = `{"paths": {"/a": {"post": {
		"parameters": [{"name": "limit", "in": "query", "required": false, "schema": {"type": "integer"}}],
		"requestBody": {"content": {"json": {"schema": {"required": ["name"]}}}},
		"responses": {"200": {"content": {"json": {"schema": {"$ref": "#/Tree"}}}}}}}},
		"components": {"schemas": {"Tree": {"required": ["state"], "properties": {
			"state": {"type": "string", "enum": ["on"]}, "children": {"items": {"$ref": "#/Tree"}}}}}}}`
	facts := func(text string) Facts {
		a, f := &openAPI{}, Facts{}
		if err := json.Unmarshal([]byte(text), a); err != nil {
			t.Fatal(err)
		}
		a.facts(f)
		return f
	}
	for _, c := range []struct {
		from, to string
		breaks   bool
	}{
		{"Tree", "Node", false}, {`["state"]`, `["state", "code"]`, false}, {`["on"]`, `["on", "off"]`, false},
		{"post", "put", true}, {"limit", "max", true}, {"false", "true", true}, {`["name"]`, `["name", "type"]`, true},
		{"children", "below", true}, {"string", "number", true}, {`["state"]`, `[]`, true}, {`["on"]`, `["ON"]`, true},
	} {
		if lost := facts(description).Lost(facts(strings.ReplaceAll(description, c.from, c.to))); (len(lost) > 0) != c.breaks {
			t.Errorf("%s to %s loses %q", c.from, c.to, lost)
		}
	}
}

func TestAForecastMayBeNullButNotMissing(t *testing.T) {
	for details, same := range map[string]bool{`{"disk_seconds":null}`: true, `{"disk_seconds":"1"}`: false, `{}`: false} {
		was, is := Facts{}, Facts{}
		was.shapeOf("task.details", `{"disk_seconds":1}`)
		is.shapeOf("task.details", details)
		if name := "task.details.disk_seconds"; (was[name] == is[name]) != same {
			t.Errorf("%s has the shape %q, and a number has %q", details, is[name], was[name])
		}
	}
}
