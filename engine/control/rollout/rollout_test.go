package rollout

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func three() []Node {
	return []Node{
		{Number: 1, Version: "1", Kept: true, Alive: true, Votes: true, Leads: true},
		{Number: 2, Version: "1", Kept: true, Alive: true, Votes: true},
		{Number: 3, Version: "1", Kept: true, Alive: true, Votes: true},
	}
}

func TestReasons(t *testing.T) {
	for name, c := range map[string]struct {
		r      Rollout
		change func(n []Node)
		action Action
		why    string
	}{
		"a follower first":  {Rollout{}, func([]Node) {}, Update, ""},
		"one is gone":       {Rollout{}, func(n []Node) { n[2].Alive = false }, Wait, "not a majority"},
		"one went back":     {Rollout{Updating: true, Node: 2}, func(n []Node) { n[1].Failure = "no network" }, Stop, "no network"},
		"one is on its way": {Rollout{Updating: true, Node: 2}, func(n []Node) { n[1].Alive = false }, Wait, "is installing"},
		"one stays away":    {Rollout{Updating: true, Node: 2, Since: BackMax + 1}, func(n []Node) { n[1].Alive = false }, Stop, "not come back"},
		"a copy is behind":  {Rollout{}, func(n []Node) { n[1].Needed = "t-0" }, Wait, "t-0"},
		"a trial by hand":   {Rollout{}, func(n []Node) { n[2].Version, n[2].Kept = "2", false }, Wait, "still in its trial period"},
	} {
		nodes := three()
		c.change(nodes)
		c.r.Version = "2"
		got := c.r.Next(nodes)
		if got.Action != c.action || !strings.Contains(got.Why, c.why) || got.Action == Update && got.Node != 2 {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// A cluster in which nodes go and come by themselves too is updated to its end, and no update takes
// what it needs.
func TestRollout(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var nodes []Node
		for i := range rapid.IntRange(1, 7).Draw(rt, "nodes") {
			nodes = append(nodes, Node{Number: int32(i), Version: "1", Kept: true, Alive: true, Votes: i < 5, Leads: i == 0})
		}
		var partitions []partition
		for range rapid.IntRange(0, 4).Draw(rt, "partitions") {
			all := make([]int32, len(nodes))
			for i := range all {
				all[i] = int32(i)
			}
			replicas := rapid.Permutation(all).Draw(rt, "order")[:rapid.IntRange(1, min(3, len(all))).Draw(rt, "replicas")]
			partitions = append(partitions, partition{replicas: replicas, least: rapid.IntRange(1, 2).Draw(rt, "minimum")})
		}
		bad := rapid.IntRange(-1, len(nodes)).Draw(rt, "goes back")
		r := Rollout{Version: "2"}
		back := map[int32]int{} // ticks until a node serves again
		for tick := range 1000 {
			if tick < 100 && rapid.IntRange(0, 9).Draw(rt, "fails") == 0 {
				back[int32(rapid.IntRange(0, len(nodes)-1).Draw(rt, "which"))] += 3
			}
			for i := range nodes {
				n := &nodes[i]
				n.Alive = back[n.Number] == 0
				back[n.Number] = max(back[n.Number]-1, 0)
				if r.Updating && r.Node == n.Number && n.Alive {
					if int(n.Number) == bad {
						n.Failure = "bad"
					} else {
						n.Version = "2"
					}
				}
			}
			for i, p := range partitions {
				partitions[i].isr = slices.DeleteFunc(slices.Clone(p.replicas), func(b int32) bool { return !nodes[b].Alive })
			}
			for i := range nodes {
				nodes[i].Needed = ""
				if slices.ContainsFunc(partitions, func(p partition) bool { return p.misses(int32(i)) }) {
					nodes[i].Needed = "t-0"
				}
			}
			switch step := r.Next(nodes); step.Action {
			case Update:
				check(rt, step.Node, nodes, partitions)
				r.Updating, r.Node = true, step.Node
				back[step.Node] += 5
			case Done:
				if bad >= 0 && bad < len(nodes) || slices.ContainsFunc(nodes, func(n Node) bool { return n.Version != "2" }) {
					rt.Fatalf("done with %+v", nodes)
				}
				return
			case Stop:
				if away := slices.ContainsFunc(nodes, func(n Node) bool { return !n.Alive }); !away && nodes[step.Node].Failure == "" {
					rt.Fatalf("stopped: %s", step.Why)
				}
				return
			case Wait:
				r.Since += time.Second
			}
		}
		rt.Fatalf("no end: %+v", nodes)
	})
}

// check asserts that nothing else is missing when a node leaves.
func check(rt *rapid.T, leaves int32, nodes []Node, partitions []partition) {
	voters, left := 0, 0
	for _, n := range nodes {
		if n.Votes {
			voters++
			if n.Alive && n.Number != leaves {
				left++
			}
		}
	}
	if nodes[leaves].Votes && voters > 2 && left <= voters/2 {
		rt.Fatalf("node %d leaves %d of %d voters", leaves, left, voters)
	}
	for _, p := range partitions {
		if p.misses(leaves) {
			rt.Fatalf("node %d leaves too few in-sync replicas of %+v", leaves, p)
		}
	}
}

// partition is one of the cluster in TestRollout.
type partition struct {
	replicas, isr []int32
	least         int
}

// misses reports whether a node is needed that others could stand in for.
func (p partition) misses(leaves int32) bool {
	left := slices.DeleteFunc(slices.Clone(p.isr), func(b int32) bool { return b == leaves })
	return len(left) < len(p.isr) && len(p.replicas) > p.least && len(left) < p.least
}
