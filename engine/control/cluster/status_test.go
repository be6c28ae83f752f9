package cluster

import (
	"strings"
	"testing"

	"cairn/engine/ensemble"
)

func TestABootstrappingClusterReportsNoEviction(t *testing.T) {
	for rejected, formed := range map[bool]string{false: "no quorum", true: ProblemRejected} {
		if got := problemWithoutLeader(ensemble.Cluster{Problem: "no quorum"}, rejected, true); !strings.Contains(got, "still forming") || strings.Contains(got, "evicted") {
			t.Errorf("while forming: %s", got)
		}
		if got := problemWithoutLeader(ensemble.Cluster{Problem: "no quorum"}, rejected, false); got != formed {
			t.Errorf("afterwards: %s, want %s", got, formed)
		}
	}
}

func TestNodeThatWaitsToBeAddedReportsNoEviction(t *testing.T) {
	c := ensemble.Cluster{Problem: "add it with reconfig", Applying: true}
	if got := problemWithoutLeader(c, true, false); got != c.Problem {
		t.Errorf("got %s, want %s", got, c.Problem)
	}
}
