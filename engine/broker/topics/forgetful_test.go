package topics

import (
	"testing"

	"cairn/engine/kafka/catalog"
	"cairn/platform/vfs"
)

// After a power cut, the node starts and is shut down cleanly. Its next registration may claim a
// clean shutdown only if the controller has no use for the news of the power cut.
func TestACleanShutdownDoesNotHideAPowerCut(t *testing.T) {
	for _, c := range []struct {
		name, durability string
		isr              []int32
		registered, seen bool // seen: the state was written after the registration
		clean            bool
	}{
		{"not registered", "replicated", []int32{node, 2}, false, false, false},
		{"still in the ISR", "replicated", []int32{node, 2}, true, false, false},
		{"removed from the ISR", "replicated", []int32{2}, true, true, true},
		{"in the ISR again", "replicated", []int32{node, 2}, true, true, true},
		{"no other replica counts", "replicated", []int32{node}, false, false, true},
		{"flushed", "flushed", []int32{node, 2}, false, false, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := started(t, vfs.NewMem(), 1)
			g.feed(g.topic("t", id(1), 0)...)
			g.leads("t", id(1))

			g = openNode(t, g.fs.CrashAll(), 2)
			if c.registered {
				g.feed(g.registration(incarnation))
			}
			if c.seen {
				g.zxid = g.epoch
			}
			g.feed(
				catalog.Change{Path: catalog.TopicConfigPath("t"), Data: catalog.EncodeConfig(map[string]string{"cairn.durability": c.durability})},
				catalog.Change{Path: catalog.TopicPath("t"), Data: catalog.EncodeTopic(catalog.TopicAssignment{ID: id(1), Partitions: [][]int32{{node, 2}}})},
				catalog.Change{Path: catalog.StatePath("t", 0), Data: catalog.EncodeState(catalog.PartitionState{Leader: catalog.NoLeader, ISR: c.isr})},
			)
			g.topics.Start()
			g.until("the log is open", func() bool { return g.opened == 1 })
			g.close()

			g = openNode(t, g.fs, 3)
			defer g.close()
			if got := g.dir.WasClean(); got != c.clean {
				t.Errorf("the next start finds a clean shutdown: %v, want %v", got, c.clean)
			}
		})
	}
}

func TestOnlyACandidateWithUnflushedRecordsAwaitsACheck(t *testing.T) {
	o, p := writtenLeader(t).part()
	cp := p.topic.Partition(0)
	for _, c := range []struct {
		isr             []int32
		unflushed, want bool
	}{{[]int32{node, 2}, true, true}, {[]int32{node, 2}, false, false}, {[]int32{2, 3}, true, false}, {[]int32{node}, true, false}} {
		cp.ISR, cp.Unflushed = c.isr, c.unflushed
		if o.awaitsCheck(p) != c.want || o.awaitsCheck(&part{}) {
			t.Errorf("want %+v", c)
		}
	}
}
