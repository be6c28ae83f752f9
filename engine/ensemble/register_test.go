package ensemble

import (
	"fmt"
	"testing"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
)

// registered registers every node and waits until all show all.
func (n *network) registered(t *testing.T) {
	t.Helper()
	for id, b := range n.nodes {
		ops := []jute.Op{{Type: znode.OpEnsure, Path: "/cairn/boxes"}, create(nodePath(id), "", jute.Ephemeral)}
		b.Register(Registration{Ops: ops}, func(_ Registered, err error) {
			if err != nil {
				t.Errorf("box %d: %v", id, err)
			}
		})
	}
	if !n.s.RunUntil(20*time.Second, func() bool {
		for _, b := range n.nodes {
			for id := range n.nodes {
				if _, _, ok := b.get(nodePath(id)); !ok {
					return false
				}
			}
		}
		return true
	}) {
		t.Fatal("not all boxes are registered")
	}
}

func nodePath(id uint64) string { return fmt.Sprint("/cairn/boxes/", id) }

// goes is how long a node's registration stays, as another node sees it.
func (n *network) goes(t *testing.T, seen *node, id uint64) time.Duration {
	t.Helper()
	began := n.s.Clock().Now().Mono
	if !n.s.RunUntil(20*time.Second, func() bool {
		_, _, ok := seen.get(nodePath(id))
		return !ok
	}) {
		t.Fatalf("the registration of box %d stays", id)
	}
	return n.s.Clock().Now().Mono - began
}

// A node that falls silent is registered for the length of its lease, one whose connection ends for
// a moment, and one that is silent for less stays. The leader's own registration ends with its
// silence, which its successor counts.
func TestANodeIsRegisteredWhileItIsHeard(t *testing.T) {
	for _, test := range []struct {
		name     string
		leader   bool
		gone     bool
		min, max time.Duration
	}{
		{"a silent follower", false, false, nodeLease - 100*time.Millisecond, nodeLease + 200*time.Millisecond},
		{"a follower whose connection ends", false, true, 0, 200 * time.Millisecond},
		{"a silent leader", true, false, nodeLease / 2, 2*nodeLease + 200*time.Millisecond},
		{"a leader whose connection ends", true, true, 0, nodeLease / 2},
	} {
		t.Run(test.name, func(t *testing.T) {
			net := three(t, 5, limits.ZooKeeper{})
			net.registered(t)
			leader, follower, other := net.followers(t)
			gone := follower
			if test.leader {
				gone = leader
			}
			id := gone.cfg.NodeID
			net.cut[id] = true
			net.s.RunFor(nodeLease / 3)
			if _, _, ok := other.get(nodePath(id)); !ok {
				t.Fatal("a silence of a third of the lease ended the registration")
			}
			clear(net.cut)
			net.s.RunFor(3 * nodeLease)
			leader = net.leader(t)
			if _, _, ok := other.get(nodePath(id)); !ok {
				t.Fatal("a box that is heard lost its registration")
			}
			if test.leader {
				gone, id = leader, leader.cfg.NodeID
				if other == leader {
					other = follower
				}
			}
			net.cut[id] = true
			if test.gone {
				for _, b := range net.nodes {
					b.Gone(id)
				}
			}
			if took := net.goes(t, other, id); took < test.min || took > test.max {
				t.Fatalf("the registration went after %v, want %v to %v", took, test.min, test.max)
			}
		})
	}
}

func TestANodeThatCanOnlySendLosesItsRegistration(t *testing.T) {
	for seed := range uint64(4) {
		n := three(t, seed, limits.ZooKeeper{})
		n.registered(t)
		leader, follower, other := n.followers(t)
		id := []*node{leader, follower}[seed%2].cfg.NodeID
		for from := range n.nodes {
			n.deaf[[2]uint64{from, id}] = true
		}
		if took := n.goes(t, other, id); took > leaseTime {
			t.Errorf("seed %d: the registration has lasted %v", seed, took)
		}
	}
}

// A process that is killed just after it has proposed its registration leaves that entry in flight.
func TestARegistrationReplacesOneThatWasStillInFlight(t *testing.T) {
	for _, ahead := range []uint64{1, 5} {
		net := three(t, 5, limits.ZooKeeper{})
		_, b, _ := net.followers(t)
		net.s.RunFor(time.Second)
		ops := func(data string) []jute.Op { return []jute.Op{create("/node", data, jute.Ephemeral)} }
		b.Propose(Write{Entry: znode.Entry{
			Kind: znode.KindRegister, Flags: znode.FlagInternal, Incarnation: uint64(b.tree.Zxid()) + ahead, Ops: ops("old"),
		}}, func(Applied, error) {})
		for _, want := range []string{"old", "new"} {
			b.Register(Registration{Ops: ops("new")}, func(Registered, error) {})
			net.s.RunFor(time.Second)
			if got, _, _ := b.get("/node"); got != want {
				t.Fatalf("with the old incarnation %d ahead, the znode has %q, want %q", ahead, got, want)
			}
		}
	}
}
