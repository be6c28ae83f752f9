package cluster

import (
	"bytes"
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
	"cairn/engine/ensemble"
)

// The servers of another ensemble do not join a node whose data were kept before somebody has
// discarded theirs.
func TestKeptDataSaysWhatTheOthersNeed(t *testing.T) {
	var out bytes.Buffer
	if err := printRecovery(cli.Printer{W: &out}, ensemble.Recovery{NodeID: 1, ServersAway: []uint64{3, 2}}, keptNext); err != nil {
		t.Fatal(err)
	}
	if reported := out.String(); !strings.Contains(reported, "nodes (2, 3)") || !strings.Contains(reported, "rejoin --discard") {
		t.Error(reported)
	}
}
