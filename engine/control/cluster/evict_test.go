package cluster

import (
	"slices"
	"testing"

	"cairn/engine/ensemble"
	"cairn/engine/ensemble/quorum"
)

// Who is shut out must leave a majority, also where the leader has not applied yet that another has
// left.
func TestAMajorityIsLeft(t *testing.T) {
	c, err := quorum.ParseConfig("server.2=a:1:2:participant\nserver.3=b:1:2:participant\nserver.4=c:1:2:observer\n")
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		alive, voting []uint64
		number        uint64
		want          bool
	}{
		{[]uint64{1, 2, 3, 4}, []uint64{1, 2, 3}, 3, false}, // 1 has left
		{[]uint64{2, 3}, []uint64{2, 3}, 4, true},
		{[]uint64{2}, []uint64{2, 3}, 4, false},
		{[]uint64{2, 3, 4}, []uint64{2, 3, 4}, 4, true},
	} {
		var now ensemble.Cluster
		for server := uint64(1); server <= 4; server++ {
			m := ensemble.ClusterMember{Server: server, State: "observer", Alive: slices.Contains(test.alive, server)}
			if slices.Contains(test.voting, server) {
				m.State = "follower"
			}
			now.Members = append(now.Members, m)
		}
		if got := majorityWithout(c, now, test.number); got != test.want {
			t.Errorf("%+v: %v", test, got)
		}
	}
	if c, err = quorum.ParseConfig("server.2=a:1:2:participant\nserver.3=b:1:2:observer\n"); err != nil {
		t.Fatal(err)
	}
	member := func(server uint64, state string) ensemble.ClusterMember {
		return ensemble.ClusterMember{Server: server, State: state, Alive: true}
	}
	for state, want := range map[string]bool{"follower": false, "observer": true} { // it votes until raft has changed too
		now := ensemble.Cluster{Members: []ensemble.ClusterMember{member(2, "leader"), member(3, state)}}
		if got := majorityWithout(c, now, 3); got != want {
			t.Errorf("a %s of two: %v", state, got)
		}
	}
}
