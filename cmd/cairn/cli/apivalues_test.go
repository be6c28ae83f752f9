package cli

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cairn/engine/api"
)

func TestResponsesArePrintedWithNumbers(t *testing.T) {
	const large = 1<<53 + 1
	counters := regexp.MustCompile(`"(inputs|lag)":[^}]*`) // they are sorted by name
	for _, v := range []any{
		&api.Connector{Name: "7", Files: []int32{}, Tasks: []api.ConnectorTask{{SinceMs: large, Details: map[string]any{"id": "7"}}}},
		api.Transform{}, api.Transform{Progress: &api.TransformProgress{Lag: large}, Findings: []api.TransformFinding{{Records: large}}}, api.Model{Bytes: large},
		api.MQTTDetails{MQTTStatus: api.MQTTStatus{Sent: large}, Losses: []api.MQTTLoss{{Messages: large}}},
	} {
		var got strings.Builder
		text, _ := json.Marshal(v)
		text = counters.ReplaceAllFunc(text, func(list []byte) []byte {
			return bytes.Join(slices.SortedFunc(bytes.SplitSeq(list, []byte(",")), bytes.Compare), []byte(","))
		})
		want := strings.NewReplacer(`"0"`, "0", `"9007199254740993"`, "9007199254740993").Replace(string(text)) + "\n"
		if err := (Printer{W: &got}).Response(v); err != nil || got.String() != want {
			t.Errorf("got %s (%v), want %s", got.String(), err, want)
		}
	}
}
