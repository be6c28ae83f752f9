package doctor

import (
	"slices"
	"strings"
	"testing"

	"cairn/engine/ensemble"
)

func TestAFaultyLinkNamesItsDirectionAndItsNode(t *testing.T) {
	for want, l := range map[string]Link{
		"drops large packets from node 3: node 3 has given up":           {Out: LosesLarge, Withdrawn: true},
		"drops all packets to node 3: writes that need this link wait":   {In: LosesAll},
		"drops all packets in both directions: the two nodes cannot":     {Out: LosesAll, In: LosesAll, Unused: true},
		"drops all packets from node 3, and large packets to it: writes": {Out: LosesAll, In: LosesLarge},
	} {
		l.Node, l.Peer = 3, 1
		cluster := ensemble.Cluster{Leader: 1, Members: []ensemble.ClusterMember{{Server: 3, State: "follower"}}}
		found := Diagnose(&Facts{Node: 2, Cluster: cluster, Network: Network{Links: []Link{l}}})
		if f := found[0]; f.Grade != Bad || f.Code != codeLinkFaulty || f.Subject != "node/3/link/1" || !strings.Contains(f.Text, want) {
			t.Errorf("got %+v, want %q", f, want)
		}
		if unreachable := slices.ContainsFunc(found, func(f Finding) bool { return f.Code == codeNodeUnreachable }); unreachable == l.Withdrawn {
			t.Errorf("%+v: reported as unreachable: %v", l, unreachable)
		}
	}
}

func TestAForeignAdvertisedAddressIsAProblem(t *testing.T) {
	f := Diagnose(&Facts{Node: 1, Network: Network{Foreign: []string{"kafka:9092"}}})[0]
	if f.Grade != Bad || f.Code != codeAdvertisedAddressForeign || !strings.Contains(f.Text, "kafka:9092") {
		t.Errorf("got %+v", f)
	}
}
