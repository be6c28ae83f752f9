package main

import (
	"slices"
	"testing"
)

func TestPackagesShipTheManual(t *testing.T) {
	r := &release{root: "../.."}
	if err := r.listManual(); err != nil {
		t.Fatal(err)
	}
	for _, deb := range []bool{true, false} {
		for _, page := range []string{"README.md", "upgrade.md", "start/install.md", "operate/performance/card.svg"} {
			want := "/usr/share/doc/cairn/docs/" + page
			if !slices.ContainsFunc(r.contents(host(), deb), func(f file) bool { return f.to == want }) {
				t.Errorf("the package (deb: %t) lacks %s", deb, want)
			}
		}
	}
}
