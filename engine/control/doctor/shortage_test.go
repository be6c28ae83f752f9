package doctor

import (
	"fmt"
	"strings"
	"testing"

	"cairn/engine/kafka/catalog"
)

func TestAShortageGetsNoDestructiveAdvice(t *testing.T) {
	offline := map[catalog.UUID][]int32{{1}: {0}}
	for want, b := range map[string]*catalog.Broker{
		"node 2 is out of inodes":     {Shortage: "inodes", Offline: offline, LogDirs: []catalog.LogDir{{ID: catalog.UUID{12}}}},
		"node 2 is out of disk quota": {Shortage: "disk quota"}, // the log directory could not be opened
		"until a node has disk space": {Offline: offline, LogDirs: []catalog.LogDir{{ID: catalog.UUID{12}, Full: true}}},
	} {
		f := wellFacts()
		f.Catalog = catalog.Project(replacedDisks(), catalog.Batch{Zxid: 30, Changes: []catalog.Change{
			{Path: catalog.BrokerPath(2), Czxid: 12, Data: catalog.EncodeBroker(b)},
			// The command for this leaderless topic would apply to all topics.
			{Path: catalog.TopicPath("u"), Data: catalog.EncodeTopic(catalog.TopicAssignment{ID: catalog.UUID{2}, Partitions: [][]int32{{4}}})},
		}})
		text := fmt.Sprint(Diagnose(f))
		if !strings.Contains(text, want) || !strings.Contains(text, string(codePartitionsWaiting)) || strings.Contains(text, "topic recover") {
			t.Errorf("want %q and no recovery in %s", want, text)
		}
	}
}
