package transform

import (
	"testing"

	"cairn/engine/services/connectors/transform/steps"
)

func TestNewTopicsForUnprocessedRecordsHaveNoTimeLimit(t *testing.T) {
	outline, err := steps.Parse("[[step]]\ntype = 'window'\nsize = '10s'\nlate_topic = 'late'")
	if err != nil {
		t.Fatal(err)
	}
	s := Spec{To: "out", DeadLetters: "dead", Outline: outline}
	for name, want := range map[string]bool{"out": false, "dead": true, "late": true} {
		unlimited := false
		for _, c := range s.NewOutput(name, 2).Configs {
			unlimited = unlimited || (c.Name == "retention.ms" && *c.Value == "-1")
		}
		if unlimited != want {
			t.Errorf("topic %s: unlimited is %v", name, unlimited)
		}
	}
}
