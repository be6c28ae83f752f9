package main

import (
	"cmp"
	"slices"
	"testing"

	"cairn/test/bench/results"
)

// A default run measures every figure that has a limit, and the report shows every row.
func TestRowsCoverAllLimits(t *testing.T) {
	b := &bench{file: new(results.File)}
	for _, r := range allRows() {
		var cells []*results.Cell
		for _, s := range r.systems {
			cells = append(cells, &results.Cell{System: s.name, Nodes: cmp.Or(s.nodes, r.nodes), Samples: []results.Sample{{}}, Unsustained: 1})
		}
		b.store(r, cells)
		if _, err := b.file.Update("<!-- results: " + r.table + " --><!-- end of results -->"); err != nil {
			t.Errorf("row %s: %v", r.id, err)
		}
	}
	if len(b.file.Rows) != len(allRows()) {
		t.Error("two rows have the same ID")
	}
	for _, check := range append(b.file.Checks(), b.file.Goals()...) {
		if !check.Measured {
			t.Errorf("no row measures %q", check.Name)
		}
	}
	if plots := b.file.Plots(); len(plots) != 3 {
		t.Errorf("the rows give %d plots, want 3", len(plots))
	}
}

func TestSelectRows(t *testing.T) {
	rows, err := selectRows("targets", "cairn")
	if err != nil || len(rows) != 9 || !slices.Equal(needs(rows), []string{"cairn", "card"}) {
		t.Errorf("got %d rows that need %v, error %v", len(rows), needs(rows), err)
	}
	if rows, err := selectRows("fast", ""); err != nil || slices.Contains(needs(rows), "card") {
		t.Errorf("the fast rows need %v, error %v", needs(rows), err)
	}
	for _, bad := range [][2]string{{"sync,typo", ""}, {"", "cairn,typo"}, {"release-sync", "nats"}} {
		if _, err := selectRows(bad[0], bad[1]); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}
