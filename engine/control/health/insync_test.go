package health

import (
	"slices"
	"testing"

	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
)

// partitionIn is the state of the only partition of a cluster in which brokers 1 to 4 are registered.
type partitionIn struct {
	replicas, adding, isr []int32
	leader                int32
}

func (p partitionIn) snapshot(t *testing.T) *catalog.Snapshot {
	t.Helper()
	const epoch = 5
	var changes []catalog.Change
	create := func(path string, data []byte) {
		changes = append(changes, catalog.Change{Kind: catalog.Created, Path: path, Data: data, Czxid: epoch})
	}
	for id := int32(1); id <= 4; id++ {
		create(catalog.BrokerPath(id), catalog.EncodeBroker(&catalog.Broker{ID: id}))
	}
	create(catalog.TopicPath("t"), catalog.EncodeTopic(catalog.TopicAssignment{
		ID: catalog.UUID{1, 2, 3}, Partitions: [][]int32{p.replicas}, Adding: map[int32][]int32{0: p.adding},
	}))
	create(catalog.StatePath("t", 0), catalog.EncodeState(catalog.PartitionState{Leader: p.leader, LeaderBrokerEpoch: epoch, ISR: p.isr}))
	s := catalog.Project(catalog.Empty(catalog.Base{Static: settings.NewStatic(nil, nil)}), catalog.Batch{Zxid: epoch, Changes: changes})
	if len(s.Problems) > 0 {
		t.Fatal(s.Problems)
	}
	return s
}

func TestCatchUp(t *testing.T) {
	all := []int32{1, 2, 3}
	behind := partitionIn{replicas: all, isr: []int32{1, 2}, leader: 1}
	inSync := partitionIn{replicas: all, isr: all, leader: 1}
	leaderless := partitionIn{replicas: all, isr: all, leader: catalog.NoLeader}
	elsewhere := partitionIn{replicas: []int32{1, 2, 4}, isr: []int32{1, 2}, leader: 1}
	replacing := partitionIn{replicas: []int32{1, 2, 3, 4}, adding: []int32{3}, isr: []int32{1, 2}, leader: 1}
	for _, test := range []struct {
		name     string
		replaced []int32
		states   []partitionIn
		ready    []bool
	}{
		{"catches up once", nil, []partitionIn{behind, behind, inSync, behind}, []bool{false, false, true, true}},
		{"all nodes start together", nil, []partitionIn{leaderless, behind, inSync}, []bool{true, false, true}},
		{"the replica moves away", nil, []partitionIn{behind, elsewhere}, []bool{false, true}},
		{"a new node gets replicas", nil, []partitionIn{replacing}, []bool{true}},
		{"replaces node 4", []int32{4}, []partitionIn{elsewhere, replacing, inSync}, []bool{false, false, true}},
		{"the only copy was on node 4", []int32{4}, []partitionIn{{replicas: []int32{4}, isr: []int32{4}, leader: catalog.NoLeader}}, []bool{true}},
	} {
		var c catchUp
		var ready []bool
		for _, state := range test.states {
			ready = append(ready, c.check(state.snapshot(t), 3, test.replaced) == nil)
		}
		if !slices.Equal(ready, test.ready) {
			t.Errorf("%s: ready is %v, want %v", test.name, ready, test.ready)
		}
	}
}
