package topics

import (
	"reflect"
	"testing"

	"cairn/engine/broker/replica"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
)

func TestWhatAStartingReplicaKnowsOfItsPeers(t *testing.T) {
	const committed, end = 5, 51
	for name, c := range map[string]struct {
		change func(*catalog.Topic, *catalog.Partition)
		end    int64 // 0 if nothing is noted
	}{
		"a follower":            {func(*catalog.Topic, *catalog.Partition) {}, end},
		"the leader":            {func(_ *catalog.Topic, p *catalog.Partition) { p.Leader = node }, committed},
		"outside the ISR":       {func(_ *catalog.Topic, p *catalog.Partition) { p.ISR = []int32{2} }, committed},
		"not yet flushed":       {func(_ *catalog.Topic, p *catalog.Partition) { p.Unflushed = true }, 0},
		"only replicated":       {func(t *catalog.Topic, _ *catalog.Partition) { t.Settings = &settings.Topic{} }, 0},
		"no longer a partition": {func(t *catalog.Topic, _ *catalog.Partition) { t.Partitions = nil }, 0},
	} {
		g := trimRig{rig: writtenLeader(t)}
		g.follows(1, 2, node)
		o, p := g.part()
		uncommitted := g.records(end - committed)
		batch.Stamp(uncommitted, committed, 1)
		if err := g.respond(replica.FetchResponse{}, uncommitted); err != nil {
			t.Fatal(err)
		}
		o.applied.Broker(2).Resumed = true // its process has not restarted
		c.change(p.topic, p.topic.Partition(0))
		got, want := peerOffsets{}, peerOffsets{}
		want.note(2, catalog.UUID{9}, o.now.Mono, &catalog.Partition{Topic: id(1)}, committed, c.end)
		got.opened(o, p)
		if !reflect.DeepEqual(got, want) || *p.openedEnd != end {
			t.Errorf("%s: noted %d peers, and %+v", name, len(got), got[2])
		}
	}
}
