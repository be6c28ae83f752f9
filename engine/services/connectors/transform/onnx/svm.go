package onnx

import (
	"math"
	"slices"
)

// This file has support vector machines in the form of LIBSVM, which scikit-learn uses. Sums are in
// double precision, so they differ from onnxruntime's by its rounding errors.

const (
	// kernelOperations is the cost of a kernel's exponential function or power.
	kernelOperations = 16
	// couplingRoundsMax and pairProbabilityMin are the constants of LIBSVM and onnxruntime.
	couplingRoundsMax  = 100
	pairProbabilityMin = 1e-7
)

func dot(a, b []float64) (sum float64) {
	for i, v := range a {
		sum += float64(v * b[i]) // the conversion forbids fusing, so all CPUs agree
	}
	return sum
}

func squaredDistance(a, b []float64) (sum float64) {
	for i, v := range a {
		sum += float64((v - b[i]) * (v - b[i]))
	}
	return sum
}

func (n *node) kernel() func(a, b []float64) float64 {
	var gamma, offset, degree float64
	if parameters := n.floats("kernel_params"); len(parameters) == 3 {
		gamma, offset, degree = parameters[0], parameters[1], parameters[2]
	} else if len(parameters) != 0 {
		refuse("kernel_params has %d values instead of 3", len(parameters))
	}
	switch name := n.text("kernel_type", "LINEAR"); name {
	case "LINEAR":
		return dot
	case "POLY":
		return func(a, b []float64) float64 { return math.Pow(float64(gamma*dot(a, b))+offset, degree) }
	case "RBF":
		return func(a, b []float64) float64 { return math.Exp(-gamma * squaredDistance(a, b)) }
	case "SIGMOID":
		return func(a, b []float64) float64 { return math.Tanh(float64(gamma*dot(a, b)) + offset) }
	default:
		refuse("unknown kernel_type %.80q", name)
		return nil
	}
}

// sized returns a list of floats that must have a given length.
func (n *node) sized(name string, length int64) []float64 {
	list := n.floats(name)
	if int64(len(list)) != length {
		refuse("%s has %d values instead of %d", name, len(list), length)
	}
	n.reserve(len(list))
	return list
}

// similarities emits the code that applies the kernel to the row and each support vector, and returns
// the results.
func (n *node) similarities(count int64) []float64 {
	if transform := n.text("post_transform", "NONE"); transform != "NONE" {
		refuse("unsupported post_transform %.80q", transform)
	}
	if count < 1 {
		refuse("it has no support vectors")
	}
	x, kernel, y := n.row(), n.kernel(), n.allocate(double, dimension(count))
	vectors := n.sized("support_vectors", count*int64(len(x)))
	n.emit(y, int64(len(vectors))+count*kernelOperations, func() {
		for i := range y.data {
			y.data[i] = kernel(x, vectors[i*len(x):])
		}
	})
	return y.data
}

func svmRegressor(n *node) {
	count, oneClass := n.integer("n_supports", 0), n.integer("one_class", 0) != 0
	similarities := n.similarities(count)
	weights, intercept := n.sized("coefficients", count), n.sized("rho", 1)[0]
	y := n.result(float, 1, 1)
	n.emit(y, count, func() {
		if y.data[0] = dot(similarities, weights) + intercept; oneClass {
			y.data[0] = 2*truth(y.data[0] > 0) - 1
		}
	})
}

// svmClassifier has a decision function for each pair of classes, and the class that wins most pairs is
// the label. The scores are the probabilities if the model has them. Otherwise they are the decisions,
// and for two classes the negated decision comes first.
func svmClassifier(n *node) {
	classes := n.classes()
	k := len(classes.data)
	if k < 2 {
		refuse("it has only one class")
	}
	decisions, votes := n.pairwiseDecisions(k)
	label := n.result(classes.kind, 1)
	n.emit(label, int64(k), func() { label.data[0] = classes.data[argMax(votes)] })
	switch {
	case len(n.floats("prob_a"))+len(n.floats("prob_b")) > 0:
		n.probabilities(decisions, k)
	case k == 2:
		y := n.result(float, 1, 2)
		n.emit(y, 0, func() { y.data[0], y.data[1] = -decisions[0], decisions[0] })
	default:
		y := n.result(float, 1, len(decisions))
		n.emit(y, 0, func() { copy(y.data, decisions) })
	}
}

// pairwiseDecisions emits the code that computes the decisions for the pairs (0, 1), (0, 2) … (1, 2) …,
// and each class's number of wins. A positive decision is a win for the first class.
func (n *node) pairwiseDecisions(k int) (decisions, votes []float64) {
	counts := n.integers("vectors_per_class")
	if len(counts) != k || slices.Min(counts) < 0 {
		refuse("vectors_per_class must have a count for each of the %d classes", k)
	}
	starts := []int{0} // the support vectors are sorted by class
	for i, count := range counts {
		starts = append(starts, dimension(int64(min(float64(starts[i])+count+1, 1<<31)))-1)
	}
	total := starts[k]
	similarities := n.similarities(int64(total))
	// A support vector has a weight against each other class.
	weights, intercepts := n.sized("coefficients", int64(k-1)*int64(total)), n.sized("rho", int64(k)*int64(k-1)/2)
	part := func(class, row int) float64 {
		return dot(similarities[starts[class]:starts[class+1]], weights[row*total+starts[class]:])
	}
	y, wins := n.allocate(float, len(intercepts)), n.allocate(double, k).data
	n.emit(y, int64(len(weights)+2*len(intercepts)), func() {
		clear(wins)
		pair := 0
		for i := range k {
			for j := i + 1; j < k; j, pair = j+1, pair+1 {
				if y.data[pair] = part(i, j-1) + part(j, i) + intercepts[pair]; y.data[pair] > 0 {
					wins[i]++
				} else {
					wins[j]++
				}
			}
		}
	})
	return y.data, wins
}

// probabilities adds the output with each class's probability. Platt scaling turns a decision into the
// probability of a pair's first class.
func (n *node) probabilities(decisions []float64, k int) {
	slopes, offsets := n.sized("prob_a", int64(len(decisions))), n.sized("prob_b", int64(len(decisions)))
	y, q, scratch := n.result(float, 1, k), n.allocate(double, k, k).data, n.allocate(double, k).data
	n.emit(y, int64(len(q))*(3*couplingRoundsMax+kernelOperations), func() {
		clear(q)
		pair := 0
		for i := range k {
			for j := i + 1; j < k; j, pair = j+1, pair+1 {
				r := sigmoid(-float64(decisions[pair]*slopes[pair]) - offsets[pair])
				r = min(max(r, pairProbabilityMin), 1-pairProbabilityMin)
				q[i*k+i] += float64((1 - r) * (1 - r))
				q[j*k+j] += float64(r * r)
				q[i*k+j], q[j*k+i] = -r*(1-r), -r*(1-r)
			}
		}
		couple(y.data, q, scratch)
	})
}

// couple finds the probabilities p that minimize pᵀQp, by the second method of Wu, Lin and Weng,
// "Probability Estimates for Multi-class Classification by Pairwise Coupling" (2004). It stops as early
// as LIBSVM does, because a more exact result would differ from scikit-learn's. qp holds Qp.
func couple(p, q, qp []float64) {
	k := len(p)
	for i := range p {
		p[i] = 1 / float64(k)
	}
	for range couplingRoundsMax {
		for i := range qp {
			qp[i] = dot(p, q[i*k:])
		}
		if objective := dot(p, qp); max(slices.Max(qp)-objective, objective-slices.Min(qp)) < 0.005/float64(k) {
			return
		}
		for i := range p {
			change := (dot(p, qp) - qp[i]) / q[i*k+i]
			p[i] += change
			for j := range p {
				p[j], qp[j] = p[j]/(1+change), (qp[j]+float64(change*q[i*k+j]))/(1+change)
			}
		}
	}
}
