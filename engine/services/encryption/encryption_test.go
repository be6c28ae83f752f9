package encryption

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"cairn/engine/ensemble"
	"cairn/engine/kafka/catalog"
	"cairn/platform/appliance/status"
)

func TestOnlySpareReplicasAreErased(t *testing.T) {
	for _, c := range []struct {
		replicas, isr, adding []int32
		want                  string
	}{
		{[]int32{1, 2, 3}, []int32{1, 2, 3}, nil, "<nil>"},
		{[]int32{1, 2}, []int32{2}, nil, "<nil>"},
		{[]int32{2}, []int32{2}, nil, "<nil>"},
		{[]int32{1}, []int32{1}, nil, "the only replica"},
		{[]int32{1, 2, 3}, []int32{1, 2}, nil, "under-replicated"},
		{[]int32{1, 9}, []int32{1, 9}, nil, "under-replicated"},
		{[]int32{1, 2}, []int32{1, 2}, []int32{2}, "being reassigned"},
	} {
		topic := &catalog.Topic{Name: "sales", Partitions: []*catalog.Partition{{Replicas: c.replicas, ISR: c.isr, Adding: c.adding}}}
		if err := checkReplicas(slices.Values([]*catalog.Topic{topic}), []int32{1, 2, 3}, 1); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%v: %v", c, err)
		}
	}
}

func TestConversionKeepsTheQuorum(t *testing.T) {
	voter := ensemble.ClusterMember{State: "follower", Alive: true}
	for want, third := range map[string]ensemble.ClusterMember{
		"<nil>": voter, "is offline": {State: "follower"}, "needs 3 voters": {State: "joining", Alive: true},
	} {
		err := checkMembers(ensemble.Cluster{Serving: true, Members: []ensemble.ClusterMember{voter, voter, third}})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestFindings(t *testing.T) {
	machines := map[int32]status.Enrolment{
		1: {Cipher: "aes", Keys: map[int32]string{2: "a"}, Slots: map[int32]string{2: "b"}},
		2: {Cipher: "aes", Keys: map[int32]string{1: "b"}, Slots: map[int32]string{1: "a"}},
	}
	for _, c := range []struct {
		members, locked []int32
		want            string
	}{
		{[]int32{3, 4}, nil, "eviction-incomplete node/1;eviction-incomplete node/2;"}, // they unlock each other
		{[]int32{1, 2}, nil, ""},
		{[]int32{1, 2}, []int32{2}, "machine-locked node/2;"},
		{[]int32{1, 2, 3}, nil, "encryption-partial cluster;"},
		{[]int32{1}, nil, "unlock-manual node/1;eviction-incomplete node/2;"},
	} {
		got := ""
		for _, f := range diagnose(describe(1, status.Roster{Members: c.members, Machines: machines}, c.locked)) {
			got += fmt.Sprintf("%s %s;", f.Code, f.Subject)
		}
		if got != c.want {
			t.Errorf("%v: %s", c, got)
		}
	}
}

func TestDifferentRecoveryKeys(t *testing.T) {
	for ids, want := range map[[3]string]string{
		{"a", "a", "a"}: "",
		{"a", "", "a"}:  "",
		{"b", "a", "b"}: "one recovery key opens nodes 1, 3, and another opens node 2",
	} {
		r := status.Roster{Members: []int32{1, 2, 3}, Machines: map[int32]status.Enrolment{9: {RecoveryKeyID: "removed"}}}
		for i, id := range ids {
			r.Machines[r.Members[i]] = status.Enrolment{Cipher: "aes", TPM: true, RecoveryKeyID: id}
		}
		got := ""
		for _, f := range diagnose(describe(1, r, nil)) {
			got, _, _ = strings.Cut(f.Text, ":")
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", ids, got, want)
		}
	}
}
