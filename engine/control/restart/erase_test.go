package restart

import (
	"fmt"
	"strings"
	"testing"

	"cairn/engine/ensemble"
)

func TestANeededNodeIsNotErased(t *testing.T) {
	for _, c := range []struct{ members, partition, want string }{ // node 1 is the first member
		{"leader", "a-0", "<nil>"},
		{"leader observer", "", "lose their quorum"},
		{"observer leader", "", "<nil>"},
		{"observer leader", "a-0", "only complete copy"},
		{"leader follower follower", "", "<nil>"},
		{"follower leader offline", "", "lose their quorum"},
		{"observer offline", "", "no quorum"},
	} {
		cluster := ensemble.Cluster{Serving: strings.Contains(c.members, "leader"), Leader: 1}
		for i, state := range strings.Fields(c.members) {
			cluster.Members = append(cluster.Members, ensemble.ClusterMember{Server: uint64(i + 1), State: strings.Replace(state, "offline", "follower", 1), Alive: state != "offline"})
		}
		if err := checkErasable(cluster, 1, c.partition); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
