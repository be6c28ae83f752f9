package cluster

import (
	"strings"
	"testing"
)

func TestABootstrappingClusterReportsNoEviction(t *testing.T) {
	for rejected, formed := range map[bool]string{false: "no quorum", true: ProblemRejected} {
		if got := problemWithoutLeader("no quorum", rejected, true); !strings.Contains(got, "still forming") || strings.Contains(got, "evicted") {
			t.Errorf("while forming: %s", got)
		}
		if got := problemWithoutLeader("no quorum", rejected, false); got != formed {
			t.Errorf("afterwards: %s, want %s", got, formed)
		}
	}
}
