package connect

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
)

// world is a cluster that changes at random. Its nodes claim their tasks in any order.
type world struct {
	*snapshot
	random *rand.Rand
	zxid   int64
}

func (w *world) step() {
	w.zxid++
	node, name := 1+w.random.Int32N(4), fmt.Sprint("c", w.random.IntN(12))
	switch _, online := w.workers[node]; w.random.IntN(7) {
	case 0:
		delete(w.workers, node)
	case 1, 2:
		if !online {
			types := [][]string{{"once", "every"}, {"once", "every"}, {"every"}, {"once"}}[w.random.IntN(4)]
			w.workers[node] = worker{stored.Worker{Types: types, TasksMax: 2 + w.random.IntN(8)}, w.zxid}
		}
	case 3:
		delete(w.connectors, name)
	case 4, 5:
		if w.connectors[name] == nil {
			w.connectors[name] = w.newConnector(name)
		}
	default:
		w.claim(node)
	}
}

func (w *world) newConnector(name string) *connector {
	c := &connector{name: name, id: w.zxid, ownerVersion: absent, typ: &task.Type{Name: "once", Placement: task.Once}}
	if w.random.IntN(3) == 0 {
		c.typ = &task.Type{Name: "every", Placement: task.EveryNode}
	}
	if c.Type = c.typ.Name; w.random.IntN(4) == 0 {
		c.Digest, c.Files = "new", map[int32]string{1 + w.random.Int32N(4): "new", 1 + w.random.Int32N(4): "old"}
	}
	return c
}

func (w *world) claim(node int32) (claimed int) {
	for name, nodes := range placeTasks(w.snapshot) {
		if c := w.connectors[name]; c.single() && nodes[0] == node && !w.owned(c) {
			c.owner, c.ownerVersion = stored.Owner{Node: node, Session: w.workers[node].session}, c.ownerVersion+1
			claimed++
		}
	}
	return claimed
}

// mayRun restates the rules of eligibility.
func (w *world) mayRun(c *connector, node int32) bool {
	inFile := c.Files == nil || c.Files[node] == "new" || c.Files[node] == "old" && c.Type == "every"
	return inFile && slices.Contains(w.workers[node].Types, c.Type)
}

func (w *world) check() error {
	placed, tasks := placeTasks(w.snapshot), map[int32]int{}
	if !maps.EqualFunc(placed, placeTasks(w.snapshot), slices.Equal) {
		return fmt.Errorf("two nodes would disagree about %v", placed)
	}
	for _, nodes := range placed {
		for _, node := range nodes {
			if tasks[node]++; tasks[node] > w.workers[node].TasksMax {
				return fmt.Errorf("node %d has too many tasks in %v", node, placed)
			}
		}
	}
	for name, c := range w.connectors {
		nodes := placed[name]
		if c.single() && len(nodes) > 1 {
			return fmt.Errorf("%s has the nodes %v", name, nodes)
		}
		if c.owner.Node != 0 && w.workers[c.owner.Node].session == c.owner.Session && !slices.Equal(nodes, []int32{c.owner.Node}) {
			return fmt.Errorf("%s moves to %v although node %d is alive", name, nodes, c.owner.Node)
		}
		for node := int32(1); node <= 4; node++ {
			switch runs := slices.Contains(nodes, node); {
			case runs && !w.mayRun(c, node):
				return fmt.Errorf("%s is on node %d, which cannot run it", name, node)
			case !runs && w.mayRun(c, node) && tasks[node] < w.workers[node].TasksMax && (!c.single() || nodes == nil):
				return fmt.Errorf("%s does not run although node %d has room", name, node)
			}
		}
	}
	return nil
}

func TestPlacementUnderRandomChanges(t *testing.T) {
	t.Parallel()
	seeds := uint64(1000)
	if testing.Short() {
		seeds = 30
	}
	for seed := range seeds {
		w := &world{snapshot: &snapshot{connectors: map[string]*connector{}, workers: map[int32]worker{}}, random: rand.New(rand.NewPCG(seed, 0))}
		for step := range 80 {
			w.step()
			if err := w.check(); err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, step, err)
			}
		}
		for claims := 0; ; { // each task is claimed at most once, and then nothing moves
			before := claims
			for node := range w.workers {
				claims += w.claim(node)
			}
			if err := w.check(); err != nil || claims > len(w.connectors) {
				t.Fatalf("seed %d: after %d claims: %v", seed, claims, err)
			}
			if claims == before {
				break
			}
		}
	}
}

func TestSingleTasksAreSpread(t *testing.T) {
	t.Parallel()
	s := &snapshot{connectors: map[string]*connector{}, workers: map[int32]worker{}}
	for i := range int32(6) {
		s.workers[i%3+1] = worker{stored.Worker{Types: []string{"once"}, TasksMax: 8}, 1}
		s.connectors[fmt.Sprint(i)] = &connector{name: fmt.Sprint(i), Definition: stored.Definition{Type: "once"}, typ: &task.Type{Placement: task.Once}}
	}
	if got := fmt.Sprint(placeTasks(s)); got != "map[0:[1] 1:[2] 2:[3] 3:[1] 4:[2] 5:[3]]" {
		t.Fatal(got)
	}
}
