package doctor

import (
	"slices"
	"strings"
	"testing"

	"cairn/engine/kafka/catalog"
)

// twoAndAWitness returns the facts on witness 3, with one partition of which the first online broker
// is the leader.
func twoAndAWitness(auto bool, replicas, isr []int32, online ...int32) *Facts {
	f := wellFacts()
	f.Node, f.Witness, f.Cluster.Members[2].Witness = 3, true, true
	state := catalog.PartitionState{Leader: online[0], LeaderBrokerEpoch: int64(online[0]), ISR: isr}
	changes := []catalog.Change{
		{Path: catalog.TopicPath("t"), Data: catalog.EncodeTopic(catalog.TopicAssignment{ID: catalog.UUID{1}, Partitions: [][]int32{replicas}, AutoReplication: auto})},
		{Path: catalog.StatePath("t", 0), Data: catalog.EncodeState(state)},
	}
	for _, id := range online {
		changes = append(changes, catalog.Change{Path: catalog.BrokerPath(id), Czxid: int64(id), Data: catalog.EncodeBroker(&catalog.Broker{ID: id})})
	}
	f.Catalog = catalog.Project(catalog.Empty(catalog.Base{BrokerID: 3}), catalog.Batch{Zxid: 9, Changes: changes})
	return f
}

func TestWitnessFindings(t *testing.T) {
	both, first := []int32{1, 2}, []int32{1}
	observers, alone := twoAndAWitness(true, both, both, 1, 2), twoAndAWitness(true, first, first, 1)
	observers.Cluster.Members[0].Role, observers.Cluster.Members[1].Role = "observer", "observer"
	alone.Cluster.Members = slices.Delete(alone.Cluster.Members, 1, 2)
	for name, c := range map[string]struct {
		facts *Facts
		code  Code
		text  string
	}{
		"healthy":                          {twoAndAWitness(true, both, both, 1, 2), "", ""},
		"one replica by choice":            {twoAndAWitness(false, first, first, 1), "", ""},
		"a data node is offline":           {twoAndAWitness(true, both, first, 1), codePartitionsSingleCopy, "only one copy, on node 1, until the replicas on node 2"},
		"it is catching up":                {twoAndAWitness(true, both, first, 1, 2), codePartitionsSingleCopy, "t-0"},
		"the topic was created without it": {twoAndAWitness(true, first, first, 1), codePartitionsSingleCopy, "on node 2"},
		"and has not grown yet":            {twoAndAWitness(true, first, first, 1, 2), codePartitionsSingleCopy, "on node 2"},
		"the witness had a replica":        {twoAndAWitness(false, []int32{1, 2, 3}, both, 1, 2), codeReplicasWithoutNode, "`cairn topic alter t --replicas 2`"},
		"only observers have brokers":      {observers, codeControllerMissing, "`cairn cluster promote 1`"},
		"one data node":                    {alone, codeWitnessLacksDataNodes, "but 1 node that"},
	} {
		d := &diagnosis{node: 3}
		d.witnesses(c.facts)
		problems := slices.DeleteFunc(d.found, func(f Finding) bool { return f.Grade == Fine })
		if c.code == "" && len(problems) == 0 {
			continue
		}
		if len(problems) != 1 || problems[0].Code != c.code || !strings.Contains(problems[0].Text, c.text) {
			t.Errorf("%s: %+v, want %q with %q", name, problems, c.code, c.text)
		}
	}
}
