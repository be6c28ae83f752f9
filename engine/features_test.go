package engine_test

import (
	"slices"
	"strings"
	"testing"
)

const servicesPath = "cairn/engine/services"

// needs lists the imports between features. A feature is one folder below services. Any other use of
// a feature goes through package offer, so that the list of services decides what the binary has.
var needs = map[string][]string{
	"connectors": {"connect", "mqtt"},
}

// featureOf returns the feature to which a package belongs, or "".
func featureOf(name string) string {
	rest, ok := strings.CutPrefix(name, servicesPath+"/")
	if !ok {
		return ""
	}
	feature, _, _ := strings.Cut(rest, "/")
	return feature
}

func TestOnlyTheListImportsAFeature(t *testing.T) {
	for name, p := range load(t) {
		from := featureOf(name)
		for _, imported := range p.imports {
			to := featureOf(imported)
			if to != "" && to != from && name != servicesPath && !slices.Contains(rigs, name) && !slices.Contains(needs[from], to) {
				t.Errorf("%s imports %s: move what they share to servicekit, or offer it", name, imported)
			}
		}
	}
}

// Large libraries must leave the binary with the features and commands that use them.
func TestLibrariesLeaveWithTheirFeatures(t *testing.T) {
	pkgs := load(t)
	for library, users := range map[string][]string{
		"github.com/minio":           {servicesPath + "/connectors"},
		"github.com/itchyny/gojq":    {servicesPath + "/connectors"},
		"github.com/eclipse":         {servicesPath + "/connectors/mqttconnect", "cairn/cmd/cairn/command/mqtt"},
		"github.com/coder/websocket": {servicesPath + "/mqtt", servicesPath + "/connectors/mqttconnect"},
		"cairn/engine/format/schemafmt": {
			servicesPath + "/schemas", servicesPath + "/httpapi/kafkaapi", servicesPath + "/audit",
			servicesPath + "/connectors", "cairn/cmd/cairn/command/schema",
		},
	} {
		seen := map[string]bool{}
		var visit func(chain ...string)
		visit = func(chain ...string) {
			name := chain[len(chain)-1]
			if seen[name] || slices.ContainsFunc(users, func(user string) bool { return within(name, user) }) {
				return
			}
			seen[name] = true
			if within(name, library) {
				t.Errorf("%s stays in a binary without %v: %s", library, users, strings.Join(chain, " > "))
			} else if p := pkgs[name]; p != nil {
				for _, imported := range p.imports {
					visit(append(slices.Clip(chain), imported)...)
				}
			}
		}
		visit("cairn/cmd/cairn")
		if !seen["cairn/engine/node"] {
			t.Fatal("the walk does not reach the node")
		}
	}
}
