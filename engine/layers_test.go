package engine_test

import (
	"slices"
	"strings"
	"testing"
)

// layers lists the folders of the module from the top down, as docs/develop/architecture.md draws
// them. A package imports only from its own layer and from those below.
var layers = [][]string{
	{"cmd", "packaging", "engine/sim"},
	{"configs"},
	{"engine/node"},
	{"engine/services"},
	{"engine/servicekit", "engine/kafka/loss"},
	{"engine/control", "engine/control/doctor", "engine/control/bootstrap/formation", "engine/control/bootstrap", "engine/control/rollout"},
	// The scrub is the one part of storage that works on running replicas.
	{"engine/broker", "engine/ensemble", "engine/httpserver", "engine/link", "engine/storage/datadir", "engine/broker/scrub"},
	{"engine/storage", "engine/auth", "engine/auth"},
	{"internal", "engine/api", "engine/base/limits", "engine/base/pressure", "engine/base/ordered", "engine/base/invariant", "engine/base/feature", "engine/base/plural", "platform/scripttest"},
	{"platform"},
}

// brokerLibraries belong to the layer of storage and auth. They are Kafka's formats and pure rules,
// and stay in the broker's folder because their import paths are released.
var brokerLibraries = []string{"batch", "catalog", "partition", "seglog", "settings"}

// layerOf returns the index of a package's layer, or -1.
func layerOf(name string) int {
	if slices.Contains(brokerLibraries, strings.TrimPrefix(name, "cairn/engine/broker/")) {
		name = "cairn/engine/storage"
	}
	return slices.IndexFunc(layers, func(folders []string) bool {
		return slices.ContainsFunc(folders, func(folder string) bool { return within(name, "cairn/"+folder) })
	})
}

func TestLayersImportDownward(t *testing.T) {
	for name, p := range load(t) {
		if name == "cairn/engine" || slices.Contains(rigs, name) {
			continue
		}
		layer := layerOf(name)
		if layer < 0 {
			t.Errorf("%s is in no layer: move it into the folder of one", name)
		}
		for _, imported := range slices.Compact(slices.Sorted(slices.Values(p.imports))) {
			if other := layerOf(imported); other >= 0 && other < layer {
				t.Errorf("%s imports %s from a higher layer: take a value or an interface instead", name, imported)
			}
		}
	}
}
