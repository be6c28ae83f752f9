package security

import (
	"strings"
	"testing"

	"cairn/engine/control/doctor"
)

func TestOnlyRefusalsOfAnotherMembersMachineAreReported(t *testing.T) {
	const bridge = "172.17.0.1"
	node := func(id uint64, own string, refused ...string) Node {
		return Node{ID: id, report: report{Addresses: []string{own, bridge}, RefusedAddresses: refused}}
	}
	found := doctor.Security{MemberRefusals: memberRefusals([]Node{
		node(1, "10.0.0.1", "10.0.0.1", "10.0.0.99", bridge), node(2, "10.0.0.2", "10.0.0.1"), node(3, "10.0.0.3", "10.0.0.99", "10.0.0.1"),
	})}.Findings()
	const want = "a Kafka client on the machine of node 1 (10.0.0.1) cannot use the partitions led by nodes 2, 3"
	if len(found) != 1 || found[0].Grade != doctor.Bad || !strings.HasPrefix(found[0].Text, want) {
		t.Errorf("got %+v, want one problem with %q", found, want)
	}
}
