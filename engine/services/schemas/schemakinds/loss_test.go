package schemakinds

import (
	"slices"
	"testing"
)

func TestWeakerLevelsAreLosses(t *testing.T) {
	implies := map[string][]string{
		"NONE": {}, "BACKWARD": {}, "FORWARD": {}, "FULL": {"BACKWARD", "FORWARD"},
		"BACKWARD_TRANSITIVE": {"BACKWARD"}, "FORWARD_TRANSITIVE": {"FORWARD"},
		"FULL_TRANSITIVE": {"BACKWARD", "FORWARD", "FULL", "BACKWARD_TRANSITIVE", "FORWARD_TRANSITIVE"},
	}
	for before := range implies {
		for after, implied := range implies {
			kept := before == after || before == "NONE" || slices.Contains(implied, before)
			if loss := levelLoss(before, after); kept != (loss == "") {
				t.Errorf("from %s to %s: %q", before, after, loss)
			}
		}
	}
}
