package adoption

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"cairn/engine/control/cluster"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/platform/appliance/claim"
)

type fakeCluster struct {
	members []ensemble.ClusterMember
	removed string
}

func (f *fakeCluster) AwaitStatus(context.Context) (ensemble.Cluster, error) {
	return ensemble.Cluster{Serving: true, Members: slices.Clone(f.members)}, nil
}

func (f *fakeCluster) Invite(context.Context, cluster.Inviting) (cluster.Invitation, error) {
	return cluster.Invitation{Secret: "s", Address: "node:9601"}, nil
}

func (f *fakeCluster) Reconfigure(_ context.Context, q jute.ReconfigRequest) error {
	f.removed += q.Leaving
	return nil
}

func TestOnlyADeadNodeIsRemovedAndOnlyAfterTheJoin(t *testing.T) {
	for _, c := range []struct {
		replaces       int32
		joins, returns bool
		want, removed  string
	}{
		{0, true, false, "3 <nil>", ""},
		{2, true, false, "3 <nil>", "2"},
		{2, false, false, "has not joined", ""},
		{2, true, true, "node 2 was not removed", ""},
		{1, true, false, "0 node 1 is running", ""},
		{9, true, false, "0 node 9 is not a member", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeCluster{members: []ensemble.ClusterMember{{Server: 1, Alive: true}, {Server: 2}}}
			send := func(_ context.Context, _ claim.Target, _ string, q claim.Request) error {
				if q.Settings != "secret = \"s\"\njoin = [\"node:9601\"]\n[kafka]" {
					t.Errorf("the settings are %q", q.Settings)
				}
				f.members[1].Alive = c.returns
				f.members = append(f.members, ensemble.ClusterMember{Server: 3, Alive: c.joins})
				return nil
			}
			a := adopter{f, send, func(context.Context, string) bool { return c.joins }}
			got := fmt.Sprint(a.adopt(t.Context(), Adoption{Replaces: c.replaces, Settings: "[kafka]"}))
			if !strings.Contains(got, c.want) || f.removed != c.removed {
				t.Errorf("%+v: got %q, and removed %q", c, got, f.removed)
			}
		})
	}
}

func TestAnotherMachinesJoinRemovesNoNode(t *testing.T) {
	for peer, want := range map[string]int32{"": 0, "192.0.2.4:9601": 4, "192.0.2.40:9601": 4} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeCluster{members: []ensemble.ClusterMember{{Server: 1, Alive: true}, {Server: 2}}}
			send := func(context.Context, claim.Target, string, claim.Request) error {
				f.members = append(f.members, ensemble.ClusterMember{Server: 3, Alive: true, Peer: "192.0.2.3:9601"})
				if peer != "" {
					f.members = append(f.members, ensemble.ClusterMember{Server: 4, Alive: true, Peer: peer})
				}
				return nil
			}
			q := Adoption{SelectedMachine{Address: "192.0.2.4"}, "addresses = ['192.0.2.40/24']", 2}
			id, err := adopter{f, send, func(context.Context, string) bool { return false }}.adopt(t.Context(), q)
			if id != want || (f.removed != "") != (want != 0) {
				t.Errorf("%q: got node %d and %v, and removed %q", peer, id, err, f.removed)
			}
		})
	}
}
