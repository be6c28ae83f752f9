package ensemble

import (
	"slices"
	"testing"
	"time"
)

// The leader says where its own clients come in, also where the configuration does not.
func TestTheLeaderTellsItsClientAddress(t *testing.T) {
	a := newRequesting(t, 15, 1, 2, 3)
	a.configure = func(c *Config) { c.ClientAddress = "192.0.2.1:2181" }
	a.begin(1, 2, 3)
	leader := a.leader(t)
	var got []ClusterMember
	leader.Cluster(func(c Cluster, _ error) { got = c.Members })
	a.until("the ensemble is shown", func() bool { return len(got) == 3 })
	for _, m := range got {
		want := ""
		if m.Server == leader.cfg.NodeID {
			want = "192.0.2.1:2181"
		}
		if m.Client != want {
			t.Errorf("server %d, where server %d leads: clients at %q, want %q", m.Server, leader.cfg.NodeID, m.Client, want)
		}
	}
}

// The leader clears raft's flags of recent activity once per election timeout. On a slow network, that
// must not make running followers appear offline. A follower that is cut off must appear offline.
func TestSlowFollowersAreNotShownAsOffline(t *testing.T) {
	a := newRequesting(t, 16, 1, 2, 3)
	a.begin(1, 2, 3)
	a.network.late = func() time.Duration { return 40 * time.Millisecond }
	leader := a.leader(t)
	offline := func() (servers []uint64) {
		a.s.RunUntil(20*time.Millisecond, func() bool { return false })
		var got []ClusterMember
		leader.Cluster(func(c Cluster, _ error) { got = c.Members })
		a.until("the ensemble is shown", func() bool { return len(got) == 3 })
		for _, m := range got {
			if !m.Alive {
				servers = append(servers, m.Server)
			}
		}
		return servers
	}
	for range 200 {
		if servers := offline(); len(servers) > 0 {
			t.Fatalf("servers %v are shown as offline", servers)
		}
	}
	follower := leader.cfg.NodeID%3 + 1
	a.cut[follower] = true
	a.s.RunUntil(3*time.Second, func() bool { return false })
	if servers := offline(); !slices.Equal(servers, []uint64{follower}) {
		t.Errorf("servers %v are shown as offline, want %d", servers, follower)
	}
}
