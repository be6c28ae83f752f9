package transform

import (
	"strings"
	"testing"

	"cairn/engine/format/stephelp"
)

func TestHelpDescribesEachTypeOfStep(t *testing.T) {
	var out strings.Builder
	c := transformStepTypes()
	c.SetOut(&out)
	if err := c.RunE(c, nil); err != nil {
		t.Fatal(err)
	}
	for _, typ := range stephelp.Types() {
		if !strings.Contains(out.String(), typ.Example) || !strings.Contains(Command().Long, `type = "`+typ.Name+`"`) {
			t.Errorf("%s has no example", typ.Name)
		}
	}
	for line := range strings.Lines(out.String() + Command().Long) {
		if len(strings.TrimSpace(line)) > 100 {
			t.Errorf("line too long: %s", line)
		}
	}
	if err := c.RunE(c, []string{"sql"}); err == nil || !strings.Contains(err.Error(), "jq, window") {
		t.Errorf("an unknown type gives %v", err)
	}
}
