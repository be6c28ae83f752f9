package cluster

import (
	"strings"
	"testing"

	"cairn/engine/ensemble"
)

func TestSummaryDoesNotCountARemovedNode(t *testing.T) {
	for state, want := range map[string]string{"follower": "2 of its 3 nodes: node 3 is down", "leaving": "all of its 2 nodes"} {
		members := []ensemble.ClusterMember{{Server: 1, Alive: true}, {Server: 2, Alive: true}, {Server: 3, State: state}}
		if got := summarize(ensemble.Cluster{Leader: 1, Members: members}); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", state, got, want)
		}
	}
}
