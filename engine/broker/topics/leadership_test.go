package topics

import (
	"testing"

	"cairn/engine/kafka/catalog"
)

func TestOnlyTheLeaderOrAnISRMemberWithoutOneMayLead(t *testing.T) {
	o, p := writtenLeader(t).part()
	cp, self := p.topic.Partition(0), o.applied.Broker(node)
	cp.Unverified = []int32{node}
	for _, c := range []struct {
		leader      int32
		brokerEpoch int64
		isr         []int32
		want        bool
	}{
		{node, self.Epoch, []int32{node}, true},
		{2, otherBroker.Czxid, []int32{node, 2}, false},
		{catalog.NoLeader, 0, []int32{node, 2}, true},
		{catalog.NoLeader, 0, []int32{2}, false},
		{catalog.NoLeader, 0, []int32{node, 3}, false}, // the log must be compared with an offline one
	} {
		cp.Leader, cp.LeaderBrokerEpoch, cp.ISR = c.leader, c.brokerEpoch, c.isr
		if o.mayLead(p) != c.want {
			t.Errorf("want %+v", c)
		}
	}
}
