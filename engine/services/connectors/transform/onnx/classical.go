package onnx

import (
	"math"
	"slices"
	"strconv"
)

// This file has the operators of the domain ai.onnx.ml, that have no file of their own. Where the
// specification leaves the scores of two classes open, they are those of onnxruntime.

func scaler(n *node) {
	x, offset, scale := n.row(), n.floats("offset"), n.floats("scale")
	if len(offset) != len(scale) || len(scale) != 1 && len(scale) != len(x) {
		refuse("offset and scale must have 1 or %d values", len(x))
	}
	y := n.result(float, n.input(0).shape...)
	n.emit(y, 0, func() {
		for i, v := range x {
			y.data[i] = float64(float32(v-offset[i%len(offset)])) * scale[i%len(scale)]
		}
	})
}

func normalizer(n *node) {
	x, norm := n.row(), n.text("norm", "MAX")
	if norm != "MAX" && norm != "L1" && norm != "L2" {
		refuse("unknown norm %.80q", norm)
	}
	y := n.result(float, n.input(0).shape...)
	n.emit(y, 0, func() {
		sum, squares := 0.0, 0.0
		for _, v := range x {
			sum, squares = sum+math.Abs(v), squares+float64(v*v)
		}
		divisor := sum
		switch norm {
		case "MAX":
			divisor = slices.Max(x)
		case "L2":
			divisor = math.Sqrt(squares)
		}
		if divisor == 0 {
			divisor = 1
		}
		for i, v := range x {
			y.data[i] = v / divisor
		}
	})
}

// classes returns the labels of a classifier's classes.
func (n *node) classes() *tensor {
	t := &tensor{kind: int64s, data: append(n.integers("classlabels_int64s"), n.integers("classlabels_ints")...)}
	if labels := n.strings("classlabels_strings"); len(labels) > 0 {
		t.kind, t.data = text, labels
	}
	if len(t.data) == 0 || slices.Max(t.data) >= 1<<53 || slices.Min(t.data) <= -1<<53 {
		refuse("the class labels are missing, or are integers beyond 2^53")
	}
	n.reserve(4 * len(t.data))
	return t
}

// classify adds the outputs of a classifier. score fills in the scores and returns the best class.
func (n *node) classify(classes *tensor, operations int64, score func(scores []float64) int) {
	label, scores := n.result(classes.kind, 1), n.result(float, 1, len(classes.data))
	n.emit(scores, operations, func() { label.data[0] = classes.data[score(scores.data)] })
}

func zipMap(n *node) {
	x, classes := n.row(), n.classes()
	if len(x) != len(classes.data) {
		refuse("it has %d labels for %d scores", len(classes.data), len(x))
	}
	keys := make([]string, len(x))
	for i, label := range classes.data {
		if classes.kind == text {
			keys[i] = n.model.strings.list[int(label)]
		} else {
			keys[i] = strconv.FormatFloat(label, 'f', 0, 64)
		}
	}
	n.view(n.input(0), len(x))
	n.results[0].keys = keys
}

// postTransform returns the function that turns scores into the node's output, in place.
func (n *node) postTransform() func([]float64) {
	switch name := n.text("post_transform", "NONE"); name {
	case "NONE":
		return func([]float64) {}
	case "SOFTMAX":
		return softmax
	case "LOGISTIC":
		return func(scores []float64) {
			for i, v := range scores {
				scores[i] = sigmoid(v)
			}
		}
	default:
		refuse("unsupported post_transform %.80q", name)
		return nil
	}
}

// linear returns the number of the node's linear functions, and a function that evaluates them.
func (n *node) linear() (int, func(scores []float64)) {
	x, weights, intercepts := n.row(), n.floats("coefficients"), n.floats("intercepts")
	count := len(weights) / len(x)
	if count == 0 || len(weights) != count*len(x) || len(intercepts) != 0 && len(intercepts) != count {
		refuse("%d coefficients and %d intercepts do not fit %d features", len(weights), len(intercepts), len(x))
	}
	n.reserve(len(weights))
	return count, func(scores []float64) {
		for i := range count {
			sum := 0.0
			for j, v := range x {
				sum += float64(v * weights[i*len(x)+j])
			}
			if len(intercepts) > 0 {
				sum += intercepts[i]
			}
			scores[i] = float64(float32(sum))
		}
	}
}

func linearRegressor(n *node) {
	count, evaluate := n.linear()
	y, transform := n.result(float, 1, count), n.postTransform()
	n.emit(y, int64(count*len(n.row())), func() { evaluate(y.data); transform(y.data) })
}

func linearClassifier(n *node) {
	count, evaluate := n.linear()
	classes, transform := n.classes(), n.postTransform()
	if count != len(classes.data) {
		refuse("it has coefficients for %d of %d classes, which is not supported", count, len(classes.data))
	}
	n.classify(classes, int64(count*len(n.row())), func(scores []float64) int {
		evaluate(scores)
		best := argMax(scores)
		transform(scores)
		return best
	})
}

func argMax(scores []float64) (best int) {
	for i, v := range scores {
		if v > scores[best] {
			best = i
		}
	}
	return best
}
