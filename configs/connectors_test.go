package configs

import (
	"fmt"
	"strings"
	"testing"
)

func TestConnectorTables(t *testing.T) {
	t.Parallel()
	const file = "[connector.cloud]\ntype = \"uplink\"\nbootstrap.servers = [\"a:1\", \"b:2\"]\ntopics = \"x\"\n\"topics.exclude\" = \"y\"\nrelay = true\nlinger.ms = 5\n"
	const want = "map[cloud:map[bootstrap.servers:a:1,b:2 connector.class:uplink linger.ms:5 relay:true topics:x topics.exclude:y]]"
	machine, err := ForMachine([]byte("\ufeff" + strings.ReplaceAll(file, "\n", "\r\n")))
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{file, string(machine.Node)} {
		c := Defaults()
		if err := c.read(text); err != nil {
			t.Fatal(err)
		}
		if got, err := c.ConnectorSettings(); err != nil || fmt.Sprint(got) != want {
			t.Errorf("got %v (%v), want %s", got, err, want)
		}
	}
}

func TestMistakesInConnectorTables(t *testing.T) {
	t.Parallel()
	const begin = "[connector.a]\ntype = \"x\"\n"
	for text, want := range map[string]string{
		"[[connector]]\nname = \"a\"":                     "one table for each connector",
		"[connector]\ntype = \"x\"":                       "connector.type is not a table",
		"[connector.a]\ntopic = \"x\"":                    "[connector.a] has no type",
		"[connectors.a]\ntype = \"x\"":                    "connector",
		begin + "site = 7.10":                             "site: want a string",
		begin + "paths = [\"/a\", \"/{hunter,b}.log\"]":   "item 2 has a comma",
		begin + "lan = true":                              "move it above",
		begin + "\"connector.class\" = \"y\"":             "set twice",
		begin + "since = 2026-01-01":                      "in quotes",
		begin + "topics = \"a\"\ntopics.exclude = \"b\"":  "longer name in quotes",
		begin + "sasl.password = hunter2":                 "line 3",
		begin + "sasl.password = \"\\hunter2\"":           "single quotes",
		begin + "sasl.password = \"a\"hunter2\"\nx = 1\n": "line 3",
	} {
		c := Defaults()
		_, machineErr := ForMachine([]byte(text))
		for _, err := range []error{c.read(text), machineErr} {
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter") {
				t.Errorf("%q: got %v, want %q", text, err, want)
			}
		}
	}
}
