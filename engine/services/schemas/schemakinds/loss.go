package schemakinds

import (
	"cmp"
	"strings"

	"cairn/engine/servicekit/resource"
	"cairn/engine/services/schemas/subjects"
)

func registryLoss(have, want resource.Values) string {
	return levelLoss(have[levelKey], cmp.Or(want[levelKey], subjects.DefaultLevel))
}

func (k kinds) schemaLoss(have, want resource.Values) string {
	if want == nil {
		return "soft-deletes all versions of the subject"
	}
	state, _ := k.registry.Store.Cached()
	inherited := cmp.Or(state, &subjects.State{}).Config(subjects.Global).Level
	return levelLoss(cmp.Or(have[levelKey], inherited), cmp.Or(want[levelKey], inherited))
}

// levelLoss reports a compatibility level that accepts a schema which the earlier level refuses.
func levelLoss(before, after string) string {
	was, wasTransitive := strings.CutSuffix(before, "_TRANSITIVE")
	next, transitive := strings.CutSuffix(after, "_TRANSITIVE")
	if was == "NONE" || ((next == was || next == "FULL") && (transitive || !wasTransitive)) {
		return ""
	}
	return "accepts schemas that are not " + before + " compatible"
}
