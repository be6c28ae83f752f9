package onnx

import (
	"errors"
	"math"
	"slices"
)

// A missing value is NaN in a tensor of any kind. Left alone, it would often give a plausible result:
// a comparison with NaN is false, so a tree or a classifier still picks a label. In a run with missing
// values, each operator therefore does one of three things:
//
//  1. It carries NaN to the same element of its result, as a scaler does.
//  2. It resolves NaN as the model was trained to: imputers, encoders and some trees.
//  3. It fails the run. That is the default, and so does a NaN that reaches an output.

// Errors of Run for a row with a missing value.
var (
	ErrMissing = errors.New("the model has no rule for a missing value")
	// ErrTreesLackMissing is the case of trees that were exported without the branch for missing
	// values. skl2onnx 1.20 keeps that branch only for histogram gradient boosting.
	ErrTreesLackMissing = errors.New("the model's trees were exported without branches for missing values")
)

// handlesMissing reports whether an operator carries or resolves missing values, or checks for them
// itself.
func handlesMissing(operator string) bool {
	switch operator {
	case "Identity", "Cast", "CastLike", "Reshape", "Flatten", "Concat", "FeatureVectorizer", "Gather", "ArrayFeatureExtractor",
		"ZipMap", "Where", "Scaler", "Add", "Sub", "Mul", "Div", "Abs", "Exp", "Log", "Neg", "Sqrt",
		"Imputer", "OneHotEncoder", "LabelEncoder", "TreeEnsembleRegressor", "TreeEnsembleClassifier":
		return true
	}
	return false
}

// requireComplete fails the runs in which a tensor has a missing value. The caller has accounted for
// the operations of reading the tensor.
func (l *loader) requireComplete(t *tensor) {
	if m := l.model; !t.constant {
		m.program = append(m.program, func() {
			if m.incomplete && slices.ContainsFunc(t.data, math.IsNaN) {
				m.failure = ErrMissing
			}
		})
	}
}

// watchTrees notes the runs in which a forest reads a missing value, and fails them unless the forest
// has branches for those. A forest without any such branch cannot be told from one that has lost them.
func (n *node) watchTrees(f *forest, hasBranches bool) {
	var features []int32
	for i := range f.nodes {
		if f.nodes[i].mode != leaf {
			features = append(features, f.nodes[i].feature)
		}
	}
	slices.Sort(features)
	features = slices.Clone(slices.Compact(features))
	m, row := n.model, n.row()
	m.routes = m.routes || hasBranches
	m.program = append(m.program, func() {
		if m.incomplete && slices.ContainsFunc(features, func(i int32) bool { return math.IsNaN(row[i]) }) {
			if m.routed = true; !hasBranches {
				m.failure = ErrTreesLackMissing
			}
		}
	})
}

// Imputes reports whether the model has an imputer, or takes strings, whose encoders may have a
// category for missing values.
func (m *Model) Imputes() bool { return m.imputes }

// Routes reports whether the model has trees with branches for missing values.
func (m *Model) Routes() bool { return m.routes }

// Routed reports whether trees have received a missing value in the last run.
func (m *Model) Routed() bool { return m.routed }

// imputer also replaces the missing values of a row if it was trained with another marker than NaN.
func imputer(n *node) {
	x, m := n.row(), n.model
	values, marker := n.floats("imputed_value_floats"), n.float("replaced_value_float", 0)
	if integers := n.integers("imputed_value_int64s"); len(integers) > 0 {
		if len(values) > 0 {
			refuse("it has both floats and integers to impute")
		}
		values, marker = integers, float64(n.integer("replaced_value_int64", 0))
	}
	if len(values) != 1 && len(values) != len(x) {
		refuse("it has %d imputed values for %d features", len(values), len(x))
	}
	n.reserve(len(values))
	m.imputes = true
	y := n.result(n.input(0).kind, n.input(0).shape...)
	n.emit(y, 0, func() {
		for i, v := range x {
			if v == marker || math.IsNaN(v) && (m.incomplete || math.IsNaN(marker)) {
				v = values[i%len(values)]
			}
			y.data[i] = v
		}
	})
}

// where is also the last part of an imputer for strings, which skl2onnx writes as
// Where(Cast(LabelEncoder(x)), replacement, x). A missing x then gives the replacement.
func where(n *node) {
	condition, a, b := n.numeric(0), n.input(1), n.input(2)
	if a.kind != b.kind {
		refuse("inputs 2 and 3 have different types")
	}
	y := n.result(a.kind, broadcast(condition.shape, broadcast(a.shape, b.shape))...)
	at, left, right := n.spread(condition, y.shape), n.spread(a, y.shape), n.spread(b, y.shape)
	imputes := condition.tested == b
	n.emit(y, 0, func() {
		for i := range y.data {
			switch c := condition.data[at[i]]; {
			case math.IsNaN(c) && !imputes:
				y.data[i] = c
			case c != 0:
				y.data[i] = a.data[left[i]]
			default:
				y.data[i] = b.data[right[i]]
			}
		}
	})
}
