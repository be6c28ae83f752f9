package onnx

import "slices"

func constantNode(n *node) {
	value := n.attribute("value").child(attributeTensor)
	if value == nil {
		refuse(`only the attribute "value" is supported`)
	}
	n.results = append(n.results, n.constant(value))
}

// view adds an output that shares the elements of x.
func (n *node) view(x *tensor, shape ...int) {
	if size(shape) != len(x.data) {
		refuse("the shape %v cannot become %v", x.shape, shape)
	}
	y := *x
	y.shape = shape
	n.results = append(n.results, &y)
}

func reshape(n *node) {
	x, inferred := n.input(0), -1
	var shape []int
	for i, d := range n.fixed(1) {
		switch {
		case d == -1 && inferred < 0:
			inferred, d = i, 1
		case d == 0 && i < len(x.shape):
			d = float64(x.shape[i])
		}
		shape = append(shape, dimension(int64(max(min(d, 1<<31), -1))))
	}
	if inferred >= 0 {
		shape[inferred] = len(x.data) / size(shape)
	}
	n.view(x, shape...)
}

func flatten(n *node) {
	x := n.input(0)
	axis := len(x.shape)
	if n.integer("axis", 1) != int64(axis) {
		axis = n.axis(x, 1)
	}
	n.view(x, size(x.shape[:axis]), size(x.shape[axis:]))
}

func concat(n *node) {
	first := n.input(0)
	axis, total := n.axis(first, 0), 0
	shape := slices.Clone(first.shape)
	for i := range n.inputs {
		x := n.like(first, i)
		if len(x.shape) != len(shape) || !slices.Equal(x.shape[:axis], shape[:axis]) || !slices.Equal(x.shape[axis+1:], shape[axis+1:]) {
			refuse("the shapes %v and %v cannot be joined", first.shape, x.shape)
		}
		total = dimension(int64(total + x.shape[axis]))
	}
	shape[axis] = total
	y, outer, parts := n.result(first.kind, shape...), size(shape[:axis]), n.inputs
	n.emit(y, 0, func() {
		rest := y.data
		for i := range outer {
			for _, x := range parts {
				block := len(x.data) / outer
				rest = rest[copy(rest, x.data[i*block:][:block]):]
			}
		}
	})
}

// featureVectorizer joins rows. Its specification has only numbers, but skl2onnx also gives it strings.
func featureVectorizer(n *node) {
	first, widths, total := n.input(0), n.integers("inputdimensions"), 0
	for i := range n.inputs {
		x := n.like(first, i)
		if len(widths) != len(n.inputs) || widths[i] != float64(len(x.data)) {
			refuse("inputdimensions must have the number of values in each input")
		}
		total = dimension(int64(total + len(x.data)))
	}
	k := float
	if first.kind == text {
		k = text
	}
	y, parts := n.result(k, 1, total), n.inputs
	n.emit(y, 0, func() {
		rest := y.data
		for _, x := range parts {
			rest = rest[copy(rest, x.data):]
		}
	})
}

func gather(n *node) {
	x := n.input(0)
	axis := n.axis(x, 0)
	n.pick(axis, slices.Concat(x.shape[:axis], n.numeric(1).shape, x.shape[axis+1:]))
}

func extractFeatures(n *node) {
	x := n.input(0)
	axis := axisOf(x, -1)
	rows := x.shape[:axis]
	if axis == 0 {
		rows = []int{1}
	}
	n.pick(axis, slices.Concat(rows, []int{len(n.numeric(1).data)}))
}

// pick selects along an axis of the first input by the indexes in the second.
func (n *node) pick(axis int, shape []int) {
	x, indexes, model := n.input(0), n.numeric(1), n.model
	outer, along, inner := x.split(axis)
	y := n.result(x.kind, shape...)
	n.emit(y, 0, func() {
		rest := y.data
		for i := range outer {
			for _, index := range indexes.data {
				rest = rest[copy(rest, x.data[(i*along+model.index(index, along))*inner:][:inner]):]
			}
		}
	})
}
