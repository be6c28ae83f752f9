package engine_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// layers lists the folders of the module from the top down, as doc.go does. A package imports only
// from its own folder and from the lines below it.
var layers = [][]string{
	{"cmd", "packaging", "engine/sim"},
	{"configs"},
	{"engine/node"},
	{"engine/services"},
	{"engine/servicekit"},
	{"engine/control"},
	{"engine/broker", "engine/ensemble", "engine/link", "engine/httpserver"},
	{"engine/storage"},
	{"engine/kafka"},
	{"engine/auth"},
	{"engine/format"},
	{"engine/api"},
	{"engine/base"},
	{"platform"},
}

// layerOf returns a package's folder, and the index of its line in layers, or -1.
func layerOf(name string) (folder string, line int) {
	for line, folders := range layers {
		for _, folder := range folders {
			if within(name, "cairn/"+folder) {
				return folder, line
			}
		}
	}
	return "", -1
}

func TestLayersImportDownward(t *testing.T) {
	for name, p := range load(t) {
		folder, line := layerOf(name)
		if line < 0 && name != "cairn/engine" {
			t.Errorf("%s is in no layer: move it into the folder of one", name)
		}
		for _, imported := range slices.Compact(slices.Sorted(slices.Values(p.imports))) {
			other, otherLine := layerOf(imported)
			if otherLine >= 0 && otherLine <= line && other != folder {
				t.Errorf("%s imports %s, which is not in a lower layer: take a value or an interface instead", name, imported)
			}
		}
	}
}

// A layer's doc.go is its map, so it must name each of the layer's folders.
func TestEachLayerListsItsPackages(t *testing.T) {
	for name := range load(t) {
		folder, _ := layerOf(name)
		below, ok := strings.CutPrefix(name, "cairn/"+folder+"/")
		if !ok || folder == "cmd" || folder == "packaging" {
			continue
		}
		doc, err := os.ReadFile(filepath.Join("..", folder, "doc.go"))
		if err != nil {
			t.Fatal(err)
		}
		first, _, _ := strings.Cut(below, "/")
		if !regexp.MustCompile(`\b` + first + `\b`).Match(doc) {
			t.Errorf("%s/doc.go does not name %s", folder, first)
		}
	}
}
