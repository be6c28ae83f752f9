package connectkinds

import (
	"fmt"
	"strings"
	"testing"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/resource"
	"cairn/engine/services/connectors/transform"
)

func TestLimitsCountWhatIsRemovedLater(t *testing.T) {
	c := &resource.Change{Kind: &resource.Kind{Name: modelTable}, Name: "new", Want: resource.Values{resource.FileKey: "b"}}
	run := &resource.Run{
		Before: resource.State{modelTable: {"old": {resource.FileKey: "a"}}}, After: resource.State{modelTable: {"new": c.Want}},
		Files: map[string][][]byte{"b": {{1}, {2}}},
	}
	for space, fits := range map[int]bool{1: false, 2: true} {
		if err := run.CheckCount(c, space, "models"); (err == nil) != fits || !fits && !strings.Contains(fmt.Sprint(err), resource.TwoSteps) {
			t.Errorf("room for %d models: %v", space, err)
		}
		if err := checkModelBytes(run, c, map[string]transform.Model{"old": {Bytes: limits.ModelsBytesMax - int64(space)}}); (err == nil) != fits {
			t.Errorf("room for %d bytes: %v", space, err)
		}
	}
}
