package onnx

import (
	"math"
	"slices"
)

// The modes of a tree's node, in the order of modeOf's list.
const (
	leaf = iota
	lessOrEqual
	less
	greaterOrEqual
	greater
	equal
	notEqual
)

// treeNode is a branch, or a leaf whose votes are forest.votes[yes:no].
type treeNode struct {
	threshold  float64
	feature    int32
	yes, no    int32
	mode       uint8
	missingYes bool // NaN takes the branch "yes"
}

type vote struct {
	weight float64
	target int32
}

// forest is a tree ensemble. Every node has at most one parent and roots have none, so a walk from a
// root ends after at most len(nodes) steps.
type forest struct {
	nodes  []treeNode
	votes  []vote
	roots  []int32
	single bool // sums are rounded to float32 after each vote, as onnxruntime does
}

type nodeID struct{ tree, node float64 }

func modeOf(name []byte) uint8 {
	mode := slices.Index([]string{"LEAF", "BRANCH_LEQ", "BRANCH_LT", "BRANCH_GTE", "BRANCH_GT", "BRANCH_EQ", "BRANCH_NEQ"}, string(name))
	if mode < 0 {
		refuse("unknown node mode %.80q", string(name))
	}
	return uint8(mode)
}

// forest reads a node's trees. prefix begins the names of the attributes with the votes.
func (n *node) forest(prefix string, targets int) *forest {
	trees, ids := n.integers("nodes_treeids"), n.integers("nodes_nodeids")
	n.reserve(4 * len(ids))
	column := func(name string, values []float64) []float64 {
		if len(values) != len(ids) || len(ids) == 0 {
			refuse("%s has %d values for %d nodes", name, len(values), len(ids))
		}
		return values
	}
	f := &forest{nodes: make([]treeNode, 0, len(ids)), single: n.input(0).kind != double}
	index := make(map[nodeID]int32, len(ids))
	for i, tree := range column("nodes_treeids", trees) {
		index[nodeID{tree, ids[i]}] = int32(i)
	}
	for mode := range n.attribute("nodes_modes").children(attributeTexts) {
		if f.nodes = append(f.nodes, treeNode{mode: modeOf(mode)}); len(f.nodes) > len(ids) {
			break
		}
	}
	if len(f.nodes) != len(ids) || len(index) != len(ids) {
		refuse("each node must have a mode and an ID of its own")
	}
	features, thresholds := column("nodes_featureids", n.integers("nodes_featureids")), column("nodes_values", n.floats("nodes_values"))
	yes, no := column("nodes_truenodeids", n.integers("nodes_truenodeids")), column("nodes_falsenodeids", n.integers("nodes_falsenodeids"))
	missing, hasParent, width := n.integers("nodes_missing_value_tracks_true"), make([]bool, len(ids)), len(n.row())
	adopt := func(id nodeID) int32 {
		child, ok := index[id]
		if !ok || hasParent[child] {
			refuse("node %.0f of tree %.0f is missing or has two parents", id.node, id.tree)
		}
		hasParent[child] = true
		return child
	}
	for i := range f.nodes {
		if t := &f.nodes[i]; t.mode != leaf {
			if features[i] < 0 || features[i] >= float64(width) {
				refuse("a tree reads feature %.0f of %d", features[i], width)
			}
			t.feature, t.threshold, t.missingYes = int32(features[i]), thresholds[i], i < len(missing) && missing[i] != 0
			t.yes, t.no = adopt(nodeID{trees[i], yes[i]}), adopt(nodeID{trees[i], no[i]})
		}
	}
	for i := range f.nodes {
		if !hasParent[i] {
			f.roots = append(f.roots, int32(i))
		}
	}
	f.readVotes(n, prefix, targets, index)
	n.watchTrees(f, len(missing) == len(ids) && slices.ContainsFunc(f.nodes, func(t treeNode) bool { return t.missingYes }))
	return f
}

// readVotes groups the votes by leaf, with a counting sort.
func (f *forest) readVotes(n *node, prefix string, targets int, index map[nodeID]int32) {
	trees, ids := n.integers(prefix+"treeids"), n.integers(prefix+"nodeids")
	to, weights := n.integers(prefix+"ids"), n.floats(prefix+"weights")
	if len(ids) == 0 || len(trees) != len(ids) || len(to) != len(ids) || len(weights) != len(ids) {
		refuse("the lists %s* are empty or differ in length", prefix)
	}
	n.reserve(2 * len(ids))
	leaves := make([]*treeNode, len(ids))
	for i := range ids {
		at, ok := index[nodeID{trees[i], ids[i]}]
		if !ok || f.nodes[at].mode != leaf || to[i] < 0 || to[i] >= float64(targets) {
			refuse("weight %d belongs to no leaf or to no output", i)
		}
		leaves[i] = &f.nodes[at]
		leaves[i].no++
	}
	next := int32(0)
	for i := range f.nodes {
		if t := &f.nodes[i]; t.mode == leaf {
			t.yes, t.no, next = next, next, next+t.no
		}
	}
	f.votes = make([]vote, len(ids))
	for i, t := range leaves {
		f.votes[t.no] = vote{weights[i], int32(to[i])}
		t.no++
	}
}

func (f *forest) operations() int64 { return int64(len(f.nodes) + len(f.votes)) }

// sum adds up the votes of the leaves that a row reaches.
func (f *forest) sum(scores, row []float64) {
	clear(scores)
	for _, root := range f.roots {
		t := &f.nodes[root]
		for t.mode != leaf {
			if t.holds(row[t.feature]) {
				t = &f.nodes[t.yes]
			} else {
				t = &f.nodes[t.no]
			}
		}
		for _, v := range f.votes[t.yes:t.no] {
			if scores[v.target] += v.weight; f.single {
				scores[v.target] = float64(float32(scores[v.target]))
			}
		}
	}
}

func (t *treeNode) holds(x float64) bool {
	switch {
	case t.missingYes && math.IsNaN(x):
		return true
	case t.mode == lessOrEqual:
		return x <= t.threshold
	case t.mode == less:
		return x < t.threshold
	case t.mode == greaterOrEqual:
		return x >= t.threshold
	case t.mode == greater:
		return x > t.threshold
	}
	return (x == t.threshold) == (t.mode != notEqual)
}

// baseValues returns the values that are added to the sums: one for each, or none.
func (n *node) baseValues(sums int) []float64 {
	base := n.floats("base_values")
	if len(base) != 0 && len(base) != sums {
		refuse("it has %d base values for %d sums", len(base), sums)
	}
	return base
}

func treeRegressor(n *node) {
	targets := dimension(n.integer("n_targets", 1))
	f, row, base, transform := n.forest("target_", targets), n.row(), n.baseValues(targets), n.postTransform()
	divisor := 1.0
	switch aggregate := n.text("aggregate_function", "SUM"); aggregate {
	case "SUM":
	case "AVERAGE":
		divisor = float64(len(f.roots))
	default:
		refuse("unsupported aggregate_function %.80q", aggregate)
	}
	y := n.result(float, 1, targets)
	n.emit(y, f.operations(), func() {
		f.sum(y.data, row)
		for i := range y.data {
			if y.data[i] /= divisor; len(base) > 0 {
				y.data[i] += base[i]
			}
		}
		transform(y.data)
	})
}

func treeClassifier(n *node) {
	classes := n.classes()
	f, row, transform := n.forest("class_", len(classes.data)), n.row(), n.postTransform()
	only := f.votes[0].target
	if len(classes.data) == 2 && !slices.ContainsFunc(f.votes, func(v vote) bool { return v.target != only }) {
		binaryClassifier(n, classes, f)
		return
	}
	base := n.baseValues(len(classes.data))
	n.classify(classes, f.operations(), func(scores []float64) int {
		f.sum(scores, row)
		for i, v := range base {
			scores[i] += v
		}
		best := argMax(scores)
		transform(scores)
		return best
	})
}

// binaryClassifier compiles trees for two classes whose leaves have one weight, which speaks for the
// second class. The sum is a probability in a random forest, and a margin in boosting.
func binaryClassifier(n *node, classes *tensor, f *forest) {
	row, transform, base := n.row(), n.postTransform(), append(n.baseValues(1), 0)[0]
	probability := n.text("post_transform", "NONE") == "NONE" && !slices.ContainsFunc(f.votes, func(v vote) bool { return v.weight < 0 })
	n.classify(classes, f.operations(), func(scores []float64) int {
		f.sum(scores, row)
		sum := scores[0] + scores[1] + base
		scores[0], scores[1] = -sum, sum
		if probability {
			scores[0]++
		}
		best := argMax(scores)
		transform(scores)
		return best
	})
}
