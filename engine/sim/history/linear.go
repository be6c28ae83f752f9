package history

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// node is the state of one znode in the linearizability model. mzxid is 0 until a response reveals
// it.
type node struct {
	there   bool
	version int32
	value   string
	mzxid   int64
}

// state is the state of a group of znodes in the linearizability model.
type state struct {
	nodes []node
	// zxid is the newest transaction that any response has revealed. Writes take effect in zxid
	// order, and a read reflects all writes up to its own zxid.
	zxid int64
	// used counts, for each class of unacknowledged writes, how many have taken effect. A class is
	// a sequence of such writes that the model applies in a fixed order (see group.classifyUnknown
	// and group.chain).
	used []int
}

func (s state) equal(t state) bool {
	return s.zxid == t.zxid && slices.Equal(s.nodes, t.nodes) && slices.Equal(s.used, t.used)
}

// call is an operation in the linearizability model. Its parts field lists what it does to each
// znode, and identifies the znodes by index. Its result field is nil if the outcome is unknown:
// there was no response, and no read observed the write.
type call struct {
	op     *Op
	parts  []modelPart
	result *Result
	// Unacknowledged writes are grouped into classes, within which the model applies them in a
	// fixed order. class is the number of this write's class, and rank is its position in the
	// class. For all other operations, class is -1.
	class, rank int
}

type modelPart struct {
	Part
	register int
	read     bool
}

// checkLinearizable searches for an order of the writes and synced reads that explains every
// response. Znodes that appear in the same multi are checked together, and all others separately.
func checkLinearizable(x *index, timeout time.Duration) []Violation {
	var violations []Violation
	for _, g := range groups(x) {
		model := porcupine.Model{
			Init:  func() any { return g.init() },
			Step:  step,
			Equal: func(a, b any) bool { return a.(state).equal(b.(state)) },
		}
		switch verdict, info := porcupine.CheckOperationsVerbose(model, g.operations, timeout); verdict {
		case porcupine.Illegal:
			violations = append(violations, g.explain(info))
		case porcupine.Unknown:
			violations = append(violations, violation("linearizability", nil,
				"the check of %s (%d operations) timed out after %v", strings.Join(g.paths, ", "), len(g.operations), timeout))
		}
	}
	return violations
}

// group is a set of znodes whose linearizability is checked together.
type group struct {
	paths      []string
	operations []porcupine.Operation
	classes    map[string]int // number of each class of unacknowledged writes (see call.class), by key
	ranks      []int          // number of writes in each class of unacknowledged writes
}

func (g *group) init() state {
	return state{nodes: make([]node, len(g.paths)), used: make([]int, len(g.ranks))}
}

// groups splits the history into groups of znodes that can be checked independently.
func groups(x *index) []*group {
	h := x.h
	root := map[string]string{} // union-find: each path's parent
	var find func(string) string
	find = func(p string) string {
		if up, ok := root[p]; ok && up != p {
			root[p] = find(up)
			return root[p]
		}
		root[p] = p
		return p
	}
	for _, o := range h.Ops {
		for _, p := range o.registers() {
			root[find(p.Path)] = find(o.registers()[0].Path)
		}
	}
	byRoot := map[string]*group{}
	number := map[string]int{}
	var all []*group
	for _, o := range h.Ops {
		parts := o.registers()
		if len(parts) == 0 || !o.counts() {
			continue
		}
		g := byRoot[find(parts[0].Path)]
		if g == nil {
			g = &group{classes: map[string]int{}}
			byRoot[find(parts[0].Path)] = g
			all = append(all, g)
		}
		c := call{op: o, class: -1}
		for _, p := range parts {
			if _, ok := number[p.Path]; !ok {
				number[p.Path] = len(g.paths)
				g.paths = append(g.paths, p.Path)
			}
			c.parts = append(c.parts, modelPart{p, number[p.Path], o.Kind == SyncRead})
		}
		end := int64(math.MaxInt64)
		if o.Known() {
			c.result, end = &o.Result, int64(o.returned)
		} else if read := x.witness(o); read != nil {
			// A read observed this write, so it took effect before that read returned.
			c.result, end = &Result{Zxid: read.Result.Mzxid, Version: read.Result.Version}, int64(read.returned)
			g.chain(&c)
		} else if next := x.overtaken[o]; next != nil {
			// A read observed a later write from the same connection. Writes on a connection take
			// effect in order, so this write cannot take effect after that read returned.
			end = int64(next.returned)
			g.chain(&c)
		} else {
			g.classifyUnknown(x, &c)
		}
		g.operations = append(g.operations, porcupine.Operation{ClientId: o.Client, Input: c, Output: c, Call: int64(o.invoked), Return: end})
	}
	return all
}

// witness returns the first read that returned the value of an unacknowledged write, which proves
// that the write took effect. It returns nil if there is no such read, or if another write has the
// same value.
func (x *index) witness(o *Op) *Op {
	for _, p := range o.parts() {
		if p.Check || p.Kind == Delete || x.writers[written{p.Path, p.Value}] != 1 {
			continue
		}
		if read := x.readers[written{p.Path, p.Value}]; read != nil && read.Result.Mzxid > 0 {
			return read
		}
	}
	return nil
}

// classifyUnknown assigns a write whose outcome is unknown to a class of interchangeable writes, so
// that the search for a linearization need not try every subset of them. Writes share a class if
// they are identical apart from values that no read returned. Within a class, the model applies
// writes in the order of invocation or not at all. This loses no valid linearization, because an
// earlier write of the class can always stand in for a later one.
func (g *group) classifyUnknown(x *index, c *call) {
	key := ""
	for _, p := range c.parts {
		value := p.Value
		if x.readers[written{p.Path, value}] == nil {
			value = ""
		}
		key += fmt.Sprintf("%d %v %d %d %q;", p.Kind, p.Check, p.register, p.Version, value)
	}
	g.join(c, key)
}

// chain makes the model apply the unacknowledged writes of one connection in the order of sending,
// by putting them into one ordered class (see call.class).
func (g *group) chain(c *call) {
	g.join(c, fmt.Sprint("connection ", connection{c.op.Client, c.op.Session, c.op.Conn}))
}

// join appends a write to the ordered class of writes with the given key, creating the class if
// necessary.
func (g *group) join(c *call, key string) {
	class, ok := g.classes[key]
	if !ok {
		class = len(g.ranks)
		g.classes[key] = class
		g.ranks = append(g.ranks, 0)
	}
	c.class, c.rank = class, g.ranks[class]
	g.ranks[class]++
}

// registers returns the per-znode parts of an operation that the linearizability model checks.
// Ephemeral znodes are excluded, because they are deleted with their sessions at times that no
// client observes.
func (o *Op) registers() []Part {
	switch o.Kind {
	case Create, Set, Delete, Multi:
		if o.Ephemeral {
			return nil
		}
		return o.parts()
	case SyncRead:
		return []Part{{Path: o.Path}}
	}
	return nil
}

// counts reports whether an operation matters for linearizability. Reads without a response do not
// matter, and neither do operations that failed with an error that the model does not cover.
func (o *Op) counts() bool {
	if !o.Known() {
		return o.Kind != SyncRead
	}
	switch o.Result.Code {
	case OK, NoNode, BadVersion, NodeExists:
		return true
	}
	return false
}

// step is the model's transition function. It reports whether the result is possible in the given
// state, and returns the next state.
func step(before, input, _ any) (bool, any) {
	s, c := before.(state), input.(call)
	if len(c.parts) == 1 && c.parts[0].read {
		return readStep(s, c)
	}
	if c.class >= 0 {
		if s.used[c.class] != c.rank {
			return false, nil
		}
		s.used = slices.Clone(s.used)
		s.used[c.class]++
	}
	next, code := apply(s.nodes, c)
	r := c.result
	switch {
	case r == nil:
	case code != r.Code || r.Zxid > 0 && r.Zxid <= s.zxid:
		return false, nil
	case code == OK && c.op.Kind == Set && next[c.parts[0].register].version != r.Version:
		return false, nil
	default:
		s.zxid = max(s.zxid, r.Zxid)
	}
	s.nodes = next
	return true, s
}

// readStep checks a read's result against the model's state. If the znode was last changed by an
// unacknowledged write, its mzxid is taken from the read.
func readStep(s state, c call) (bool, any) {
	n, r := s.nodes[c.parts[0].register], c.result
	switch {
	case r.Zxid > 0 && r.Zxid < s.zxid, r.Code == NoNode && n.there, r.Code != OK && r.Code != NoNode:
		return false, nil
	case r.Code == OK && (!n.there || n.value != r.Value || n.version != r.Version):
		return false, nil
	case r.Code == OK && r.Mzxid != 0 && n.mzxid != 0 && n.mzxid != r.Mzxid:
		return false, nil
	}
	s.zxid = max(s.zxid, r.Zxid)
	if r.Code == OK && r.Mzxid != n.mzxid && r.Mzxid != 0 {
		s.nodes = slices.Clone(s.nodes)
		s.nodes[c.parts[0].register].mzxid = r.Mzxid
	}
	return true, s
}

// apply applies a write to the model's znodes atomically, as the server would. If any part of it
// fails, nothing changes and that part's error code is returned.
func apply(nodes []node, c call) ([]node, Code) {
	next := slices.Clone(nodes)
	var zxid int64
	if c.result != nil {
		zxid = c.result.Zxid
	}
	for i := range c.parts {
		p := &c.parts[i]
		n := &next[p.register]
		switch {
		case p.Kind == Create && !p.Check:
			if n.there {
				return nodes, NodeExists
			}
			*n = node{there: true, value: p.Value, mzxid: zxid}
			continue
		case !n.there:
			return nodes, NoNode
		case p.Version != -1 && p.Version != n.version:
			return nodes, BadVersion
		case p.Check:
		case p.Kind == Delete:
			*n = node{}
		case p.Kind == Set:
			*n = node{there: true, value: p.Value, version: n.version + 1, mzxid: zxid}
		}
	}
	return next, OK
}

// explain describes the longest partial linearization and the operations that cannot follow it.
func (g *group) explain(info porcupine.LinearizationInfo) Violation {
	var best []int
	for _, linearization := range info.PartialLinearizations()[0] {
		if len(linearization) > len(best) {
			best = linearization
		}
	}
	end := g.init()
	taken := map[int]bool{}
	for _, id := range best {
		taken[id] = true
		if _, next := step(end, g.operations[id].Input, nil); next != nil {
			end = next.(state)
		}
	}
	var items []any
	for _, id := range best[max(0, len(best)-6):] {
		items = append(items, g.operations[id].Input.(call).op)
	}
	// Find the earliest return time among the operations that are not in the partial linearization.
	// Only operations invoked by then could come next.
	first := int64(math.MaxInt64)
	for id := range g.operations {
		if !taken[id] {
			first = min(first, g.operations[id].Return)
		}
	}
	for id := range g.operations {
		if !taken[id] && g.operations[id].Call <= first && len(items) < accountMax {
			items = append(items, g.operations[id].Input.(call).op)
		}
	}
	return violation("linearizability", items, "after %d of %d operations the state is %s, and no candidate for the next operation fits:",
		len(best), len(g.operations), g.describe(end.nodes))
}

func (g *group) describe(nodes []node) string {
	var parts []string
	for i, n := range nodes {
		if !n.there {
			parts = append(parts, g.paths[i]+" absent")
			continue
		}
		parts = append(parts, fmt.Sprintf("%s %q v%d mzxid %d", g.paths[i], n.value, n.version, n.mzxid))
	}
	return strings.Join(parts, ", ")
}

// checkZxids verifies that the zxids of writes are unique and increase in real-time order.
func checkZxids(h *History) []Violation {
	var writes []*Op
	for _, o := range h.Ops {
		if o.Known() && o.Kind.writes() && o.numbered() && o.Result.Zxid > 0 {
			writes = append(writes, o)
		}
	}
	var violations []Violation
	owner := map[int64]*Op{}
	for _, o := range writes {
		if other := owner[o.Result.Zxid]; other != nil {
			violations = append(violations, violation("zxids", []any{o, other}, "two writes with zxid %d:", o.Result.Zxid))
		}
		owner[o.Result.Zxid] = o
	}
	ended := slices.Clone(writes)
	slices.SortFunc(ended, func(a, b *Op) int { return a.returned - b.returned })
	var newest *Op // the write with the highest zxid among those that completed before o was invoked
	next := 0
	for _, o := range writes { // in order of invocation
		for ; next < len(ended) && ended[next].before(o); next++ {
			if newest == nil || ended[next].Result.Zxid > newest.Result.Zxid {
				newest = ended[next]
			}
		}
		if newest != nil && o.Result.Zxid < newest.Result.Zxid {
			violations = append(violations, violation("zxids", []any{newest, o}, "a write that started after another had completed has a lower zxid:"))
		}
	}
	return violations
}

// numbered reports whether the zxid in a write's response is that write's own zxid. This is the
// case if the write was committed, even if it then failed with an error such as BadVersion.
func (o *Op) numbered() bool {
	switch o.Result.Code {
	case OK, NoNode, BadVersion, NodeExists, NotEmpty:
		return true
	}
	return false
}
