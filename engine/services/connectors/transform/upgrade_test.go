package transform

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"cairn/engine/base/feature"
	"cairn/engine/base/limits"
	"cairn/engine/services/connectors/transform/steps"
)

func TestNewDurationsInStepsWaitForAllNodes(t *testing.T) {
	var outdated error
	n := NewNode(limits.TransformOf(limits.Limits{}), Deps{Require: func(feature.Feature, feature.OfflinePolicy) error { return outdated }})
	for size, released := range map[string]bool{"90m": true, "1 h 30m": true, "7d": true, "0.5d": true, "1w": false, "1d12h": false, "12h1d": false, "1d1d": false} {
		outline, err := steps.Outline(fmt.Sprintf(`[{"type":"window","size":%q,"grace":"1s"},{"type":"jq","expr":"."}]`, size))
		if err != nil {
			t.Fatal(err)
		}
		for _, outdated = range []error{nil, errors.New("node 2 is outdated")} {
			err := n.checkSupported(&Spec{Outline: outline})
			if refused := err != nil && strings.Contains(err.Error(), "node 2"); refused != (outdated != nil && !released) {
				t.Errorf("%s, when %v: got %v", size, outdated, err)
			}
		}
	}
}

func TestZonesAndSubjectsInStepsWaitForAllNodes(t *testing.T) {
	n := NewNode(limits.TransformOf(limits.Limits{}), Deps{Require: func(feature.Feature, feature.OfflinePolicy) error { return errors.New("node 2 is outdated") }})
	for step, released := range map[string]bool{
		`"window","size":"1d","time":"t","time_zone":"Europe/Vienna"`: true, `"decode"`: true, `"encode","subject":"s","version":1`: true,
		`"window","size":"1d","time_zone":"Europe/Vienna"`: false, `"window","size":"1d","day_start":"06:00"`: false, `"window","size":"1mo"`: false,
		`"decode","subject":"s"`: false,
	} {
		outline, err := steps.Outline(`[{"type":` + step + `}]`)
		if err != nil {
			t.Fatal(err)
		}
		if err := n.checkSupported(&Spec{Outline: outline}); (err == nil) != released {
			t.Errorf("%s: got %v", step, err)
		}
	}
}
