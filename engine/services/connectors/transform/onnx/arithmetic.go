package onnx

import (
	"math"
	"slices"
)

func unary(name string) func(float64) float64 {
	switch name {
	case "Abs":
		return math.Abs
	case "Exp":
		return math.Exp
	case "Log":
		return math.Log
	case "Neg":
		return func(x float64) float64 { return -x }
	case "Not":
		return func(x float64) float64 { return truth(x == 0) }
	case "Relu":
		return func(x float64) float64 { return max(x, 0) }
	case "Sigmoid":
		return sigmoid
	case "Sign":
		return sign
	case "Sqrt":
		return math.Sqrt
	case "Tanh":
		return math.Tanh
	}
	return nil
}

func binary(name string) (f func(a, b float64) float64, compares bool) {
	switch name {
	case "Add", "Sum":
		return func(a, b float64) float64 { return a + b }, false
	case "Sub":
		return func(a, b float64) float64 { return a - b }, false
	case "Mul":
		return func(a, b float64) float64 { return a * b }, false
	case "Div":
		return func(a, b float64) float64 { return a / b }, false
	case "Pow":
		return math.Pow, false
	case "Max":
		return math.Max, false
	case "Min":
		return math.Min, false
	case "Equal":
		return func(a, b float64) float64 { return truth(a == b) }, true
	case "Less":
		return func(a, b float64) float64 { return truth(a < b) }, true
	case "Greater":
		return func(a, b float64) float64 { return truth(a > b) }, true
	}
	return nil, false
}

func sigmoid(x float64) float64 { return 1 / (1 + math.Exp(-x)) }

func sign(x float64) float64 {
	if x == 0 || math.IsNaN(x) {
		return x
	}
	return math.Copysign(1, x)
}

func (n *node) mapElements(k kind, f func(float64) float64) {
	x := n.numeric(0)
	y := n.result(k, x.shape...)
	n.emit(y, 0, func() {
		for i, v := range x.data {
			y.data[i] = f(v)
		}
	})
}

func leakyRelu(n *node) {
	alpha := n.float("alpha", 0.01)
	n.mapElements(n.numeric(0).kind, func(x float64) float64 { return max(x, 0) + alpha*min(x, 0) })
}

func (n *node) cast(to kind) {
	switch m := n.model; to {
	case n.input(0).kind:
		n.results = append(n.results, n.input(0))
	case text:
		refuse("a cast to string is not supported")
	case boolean:
		n.mapElements(to, func(x float64) float64 {
			if m.incomplete && math.IsNaN(x) {
				return x
			}
			return truth(x != 0)
		})
		n.results[0].tested = n.input(0).tested
	default:
		n.mapElements(to, func(x float64) float64 { return x })
	}
}

// fold combines all inputs from left to right, with NumPy's broadcasting.
func (n *node) fold(f func(a, b float64) float64, compares bool) {
	result := n.numeric(0)
	for i := 1; i < len(n.inputs); i++ {
		a, b, k := result, n.numeric(i), result.kind
		if compares {
			k = boolean
		}
		y := n.allocate(k, broadcast(a.shape, b.shape)...)
		left, right := n.spread(a, y.shape), n.spread(b, y.shape)
		n.emit(y, 0, func() {
			for i := range y.data {
				y.data[i] = f(a.data[left[i]], b.data[right[i]])
			}
		})
		result = y
	}
	n.results = append(n.results, result)
}

func broadcast(a, b []int) []int {
	if len(a) < len(b) {
		a, b = b, a
	}
	shape := slices.Clone(a)
	for i, d := range b {
		at := &shape[len(a)-len(b)+i]
		if *at != d && *at != 1 && d != 1 {
			refuse("the shapes %v and %v do not fit", a, b)
		}
		*at = max(*at, d)
	}
	return shape
}

// spread returns, for each element of a shape, the index of the element of t that is broadcast to it.
func (n *node) spread(t *tensor, shape []int) []int32 {
	if !slices.Equal(broadcast(t.shape, shape), shape) {
		refuse("the shape %v does not fit into %v", t.shape, shape)
	}
	n.reserve(size(shape))
	indexes := make([]int32, size(shape))
	for i := range indexes {
		rest, stride := i, 1
		for back := 1; back <= len(t.shape); back++ {
			whole, own := shape[len(shape)-back], t.shape[len(t.shape)-back]
			indexes[i] += int32(rest % whole % own * stride)
			rest, stride = rest/whole, stride*own
		}
	}
	return indexes
}

// multiply compiles MatMul and Gemm. The second input must be a matrix or a vector.
func multiply(n *node) {
	a, b := n.numeric(0), n.numeric(1)
	if len(a.shape) == 0 || len(b.shape) == 0 || len(b.shape) > 2 || n.integer("transA", 0) != 0 {
		refuse("a product of the shapes %v and %v, or with transA, is not supported", a.shape, b.shape)
	}
	depth, columns := b.shape[0], size(b.shape[1:])
	down, across := columns, 1 // strides in b
	if n.integer("transB", 0) != 0 {
		depth, columns, down, across = columns, depth, 1, columns
	}
	last := len(a.shape) - 1
	if a.shape[last] != depth {
		refuse("the shapes %v and %v cannot be multiplied", a.shape, b.shape)
	}
	shape := slices.Clone(a.shape[:last])
	if len(b.shape) == 2 || columns > 1 {
		shape = append(shape, columns)
	}
	y := n.result(a.kind, shape...)
	bias := &tensor{data: []float64{0}}
	if len(n.inputs) > 2 && n.inputs[2] != nil {
		bias = n.numeric(2)
	}
	at, alpha, beta := n.spread(bias, shape), n.float("alpha", 1), n.float("beta", 1)
	n.emit(y, int64(len(y.data))*int64(depth), func() {
		for i := range y.data {
			sum, j := 0.0, i%columns*across
			for _, v := range a.data[i/columns*depth:][:depth] {
				sum += float64(v * b.data[j]) // the conversion forbids fusing, so all CPUs agree
				j += down
			}
			y.data[i] = float64(alpha*sum) + float64(beta*bias.data[at[i]])
		}
	})
}

func softmaxNode(n *node) {
	x := n.numeric(0)
	axis := int64(-1)
	if n.opset < 13 {
		axis = 1
	}
	_, along, inner := x.split(n.axis(x, axis))
	if n.opset < 13 { // it flattens the tensor at the axis
		along, inner = along*inner, 1
	}
	if inner != 1 {
		refuse("only the last axis is supported")
	}
	y := n.result(x.kind, x.shape...)
	n.emit(y, 0, func() {
		copy(y.data, x.data)
		for row := range slices.Chunk(y.data, along) {
			softmax(row)
		}
	})
}

func softmax(row []float64) {
	top, sum := slices.Max(row), 0.0
	for i, v := range row {
		row[i] = math.Exp(v - top)
		sum += row[i]
	}
	for i := range row {
		row[i] /= sum
	}
}

// reduced returns a shape without an axis, or with its size at 1 if the node keeps dimensions.
func (n *node) reduced(shape []int, axis int) []int {
	if n.integer("keepdims", 1) != 0 {
		return slices.Concat(shape[:axis], []int{1}, shape[axis+1:])
	}
	return slices.Concat(shape[:axis], shape[axis+1:])
}

func (n *node) argExtreme(largest bool) {
	x := n.numeric(0)
	axis, last := n.axis(x, 0), n.integer("select_last_index", 0) != 0
	_, along, inner := x.split(axis)
	y := n.result(int64s, n.reduced(x.shape, axis)...)
	n.emit(y, int64(len(x.data)), func() {
		for i := range y.data {
			values, best := x.data[i/inner*along*inner+i%inner:], 0
			for j := range along {
				if v, b := values[j*inner], values[best*inner]; largest && v > b || !largest && v < b || last && v == b {
					best = j
				}
			}
			y.data[i] = float64(best)
		}
	})
}

func (n *node) reduce(name string) {
	x, axes := n.numeric(0), n.integers("axes")
	if len(n.inputs) > 1 && n.inputs[1] != nil {
		axes = n.fixed(1)
	}
	if len(axes) != 1 {
		refuse("exactly one axis must be given")
	}
	axis := axisOf(x, axes[0])
	_, along, inner := x.split(axis)
	y := n.result(x.kind, n.reduced(x.shape, axis)...)
	squares, mean := name == "ReduceSumSquare", name == "ReduceMean"
	n.emit(y, int64(len(x.data)), func() {
		for i := range y.data {
			sum := 0.0
			for j := range along {
				v := x.data[(i/inner*along+j)*inner+i%inner]
				if squares {
					v = float64(v * v)
				}
				sum += v
			}
			if mean {
				sum /= float64(along)
			}
			y.data[i] = sum
		}
	})
}
