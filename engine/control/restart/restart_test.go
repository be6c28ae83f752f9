package restart

import (
	"testing"

	"cairn/engine/ensemble"
)

func TestWhoseTurnItIs(t *testing.T) {
	members := func(states ...string) (c ensemble.Cluster) { // of nodes 1, 2, …; "" is one that is not heard
		c.Serving, c.Leader = true, 1
		for i, state := range states {
			m := ensemble.ClusterMember{Server: uint64(i + 1), State: state, Alive: state != ""}
			if state == "" {
				m.State = "follower"
			}
			c.Members = append(c.Members, m)
		}
		return c
	}
	three := members("leader", "follower", "follower")
	gone := members("leader", "follower", "")
	behind := members("leader", "follower", "follower")
	behind.Members[2].Behind = lagMax + 1
	silent := members("leader", "", "")
	silent.Serving = false
	for what, c := range map[string]struct {
		view view
		want step
	}{
		"nobody restarts":                        {view{self: 2, cluster: three}, stepLock},
		"another one does":                       {view{self: 2, holder: "3", cluster: three}, stepWait},
		"it is this node's turn":                 {view{self: 2, holder: "2", cluster: three}, stepRestart},
		"its turn, one is gone":                  {view{self: 2, holder: "2", cluster: gone}, stepWait},
		"its turn, one is far behind":            {view{self: 2, holder: "2", cluster: behind}, stepWait},
		"its turn, one stays away":               {view{self: 2, holder: "2", cluster: gone, waited: safeTimeout}, stepRestart},
		"its turn, and a partition needs it":     {view{self: 2, holder: "2", cluster: three, needed: "t-0"}, stepWait},
		"its turn, and a partition always does":  {view{self: 2, holder: "2", cluster: three, needed: "t-0", waited: safeTimeout}, stepRestart},
		"there is no quorum":                     {view{self: 1, holder: "3", cluster: silent}, stepRestart},
		"it is alone":                            {view{self: 1, cluster: members("leader")}, stepRestart},
		"it observes, and the others need all":   {view{self: 3, holder: "3", cluster: members("leader", "follower", "observer")}, stepRestart},
		"it is the only one that votes, of two":  {view{self: 1, holder: "1", cluster: members("leader", "observer")}, stepRestart},
		"the one that votes restarts, of two":    {view{self: 2, holder: "1", cluster: members("leader", "observer")}, stepWait},
		"a turn from before is still its own":    {view{self: 3, holder: "3", cluster: three}, stepRestart},
		"no leader is known, though it was soon": {view{self: 3, holder: "1", cluster: ensemble.Cluster{Serving: true, Members: three.Members}}, stepRestart},
	} {
		if step, why := c.view.next(); step != c.want || (step == stepWait) != (why != "") {
			t.Errorf("%s: %d %q, want %d", what, step, why, c.want)
		}
	}
}
