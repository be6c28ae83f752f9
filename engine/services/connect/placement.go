package connect

import (
	"cmp"
	"maps"
	"slices"
)

// placement has the nodes that run each connector, by name and in ascending order.
type placement map[string][]int32

// placeTasks assigns the tasks to the workers. It is pure. The steps are:
//
//  1. A single task stays with its owner while that worker is registered and eligible. So a node
//     that returns takes nothing back, and a task moves only when it must.
//  2. A connector with a task on every node gets each eligible worker that has room, oldest first.
//  3. A single task without an owner returns to its former node if that is eligible. Otherwise it
//     goes to the eligible worker with the fewest single tasks.
//
// Paused and stopped connectors keep their places, so that resuming one never displaces another.
func placeTasks(s *snapshot) placement {
	connectors := slices.SortedFunc(maps.Values(s.connectors), func(a, b *connector) int {
		return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.name, b.name))
	})
	nodes := slices.Sorted(maps.Keys(s.workers))
	p, tasks, singles := placement{}, map[int32]int{}, map[int32]int{}
	assign := func(c *connector, node int32) {
		p[c.name] = append(p[c.name], node)
		if tasks[node]++; c.single() {
			singles[node]++
		}
	}
	fits := func(c *connector, node int32) bool {
		return s.eligible(c, node) && tasks[node] < s.workers[node].TasksMax
	}

	for _, c := range connectors {
		if c.single() && s.owned(c) {
			assign(c, c.owner.Node)
		}
	}
	for _, c := range connectors {
		for _, node := range nodes {
			if !c.single() && fits(c, node) {
				assign(c, node)
			}
		}
	}
	for _, c := range connectors {
		if !c.single() || p[c.name] != nil {
			continue
		}
		candidates := slices.DeleteFunc(slices.Clone(nodes), func(node int32) bool { return !fits(c, node) })
		if slices.Contains(candidates, c.owner.Node) {
			assign(c, c.owner.Node)
		} else if len(candidates) > 0 {
			assign(c, slices.MinFunc(candidates, func(a, b int32) int { return cmp.Compare(singles[a], singles[b]) }))
		}
	}
	return p
}

// eligible reports whether a node is registered and able to run a connector. A connector from
// cairn.toml needs a node whose file has it. Its single task needs the version that changed last.
func (s *snapshot) eligible(c *connector, node int32) bool {
	w, registered := s.workers[node]
	switch {
	case !registered || !slices.Contains(w.Types, c.Type):
		return false
	case c.Digest == "":
		return true
	case c.single():
		return c.Files[node] == c.Digest
	}
	return c.Files[node] != ""
}

// owned reports whether the owner of a single task may go on running it.
func (s *snapshot) owned(c *connector) bool {
	return s.eligible(c, c.owner.Node) && s.workers[c.owner.Node].session == c.owner.Session
}
