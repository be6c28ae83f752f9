package doctor

import (
	"slices"
	"testing"

	"cairn/engine/ensemble"
)

func TestSlowNodesAreReported(t *testing.T) {
	for factor, want := range map[int]bool{0: false, 1: false, 2: false, 4: true, 16: true} {
		found := Diagnose(&Facts{Ensemble: ensemble.Status{TimeoutFactor: factor}})
		if slices.ContainsFunc(found, func(f Finding) bool { return f.Code == codeNodesSlow }) != want {
			t.Errorf("factor %d: %v", factor, found)
		}
	}
}
