package onnx

import (
	"math"

	"google.golang.org/protobuf/encoding/protowire"

	"cairn/engine/base/limits"
)

// Field numbers of NodeProto and AttributeProto.
const (
	nodeInputs, nodeOutputs, nodeName, nodeOperator, nodeAttributes, nodeDomain = 1, 2, 3, 4, 5, 7
	attributeName, attributeFloat, attributeInt, attributeText, attributeTensor = 1, 2, 3, 4, 5
	attributeFloats, attributeInts, attributeTexts                              = 7, 8, 9
)

// node is a node of the graph while it is compiled.
type node struct {
	*loader
	message message
	inputs  []*tensor // nil for an omitted input
	read    []bool    // by input: whether the operator has asked for it
	results []*tensor
}

// operator returns the function that compiles an operator, or nil if it is not supported. The
// function checks its node, sets the results, and emits the code that fills them.
func operator(name string) func(*node) {
	if f := unary(name); f != nil {
		return func(n *node) { n.mapElements(n.numeric(0).kind, f) }
	}
	if f, compares := binary(name); f != nil {
		return func(n *node) { n.fold(f, compares) }
	}
	switch name {
	case "Constant":
		return constantNode
	case "Identity":
		return func(n *node) { n.results = append(n.results, n.input(0)) }
	case "Cast":
		return func(n *node) { n.cast(kindOf(n.integer("to", 0))) }
	case "CastLike":
		return func(n *node) { n.cast(n.input(1).kind) }
	case "Where":
		return where
	case "LeakyRelu":
		return leakyRelu
	case "Reshape":
		return reshape
	case "Flatten":
		return flatten
	case "Concat":
		return concat
	case "Gather":
		return gather
	case "MatMul", "Gemm":
		return multiply
	case "Softmax":
		return softmaxNode
	case "ArgMax", "ArgMin":
		return func(n *node) { n.argExtreme(name == "ArgMax") }
	case "ReduceSum", "ReduceMean", "ReduceSumSquare":
		return func(n *node) { n.reduce(name) }
	}
	return mlOperator(name)
}

// mlOperator is the part of operator for the domain ai.onnx.ml.
func mlOperator(name string) func(*node) {
	switch name {
	case "ArrayFeatureExtractor":
		return extractFeatures
	case "FeatureVectorizer":
		return featureVectorizer
	case "Imputer":
		return imputer
	case "OneHotEncoder":
		return oneHotEncoder
	case "SVMRegressor":
		return svmRegressor
	case "SVMClassifier":
		return svmClassifier
	case "Scaler":
		return scaler
	case "Normalizer":
		return normalizer
	case "LabelEncoder":
		return labelEncoder
	case "ZipMap":
		return zipMap
	case "LinearRegressor":
		return linearRegressor
	case "LinearClassifier":
		return linearClassifier
	case "TreeEnsembleRegressor":
		return treeRegressor
	case "TreeEnsembleClassifier":
		return treeClassifier
	}
	return nil
}

func (l *loader) compile(m message) {
	n := &node{loader: l, message: m}
	for name := range m.children(nodeInputs) {
		t := l.tensors[string(name)]
		if t == nil && len(name) > 0 {
			refuse("input %.80q is not computed before this node", string(name))
		}
		l.reserve(32) // for the code and the tensor that an input may add
		n.inputs, n.read = append(n.inputs, t), append(n.read, false)
	}
	if n.attribute("broadcast") != nil {
		refuse("opset %d is too old: convert the model with opset 7 or later", l.opset)
	}
	operator(m.text(nodeOperator))(n)
	if !handlesMissing(m.text(nodeOperator)) {
		for i, t := range n.inputs {
			if n.read[i] {
				l.requireComplete(t)
			}
		}
	}
	for name := range m.children(nodeOutputs) {
		if len(n.results) == 0 {
			refuse("too many outputs")
		}
		if len(name) > 0 {
			l.define(string(name), n.results[0])
		}
		n.results = n.results[1:]
	}
}

func (n *node) input(i int) *tensor {
	if i >= len(n.inputs) || n.inputs[i] == nil {
		refuse("input %d is missing", i+1)
	}
	n.read[i] = true
	return n.inputs[i]
}

// like returns an input that must have strings if t has, and numbers otherwise.
func (n *node) like(t *tensor, i int) *tensor {
	if (n.input(i).kind == text) != (t.kind == text) {
		refuse("strings and numbers cannot be joined")
	}
	return n.inputs[i]
}

func (n *node) numeric(i int) *tensor {
	if n.input(i).kind == text {
		refuse("strings are not supported as input %d", i+1)
	}
	return n.inputs[i]
}

// row returns the only input, which must be one row of features.
func (n *node) row() []float64 {
	x := n.numeric(0)
	if len(x.shape) == 0 || len(x.data) != x.shape[len(x.shape)-1] {
		refuse("the input must be one row, but has the shape %v", x.shape)
	}
	return x.data
}

// fixed returns an input that must be a short constant list, such as a shape.
func (n *node) fixed(i int) []float64 {
	if t := n.numeric(i); !t.constant || t.kind != int64s || len(t.data) > rankMax {
		refuse("input %d must be a constant of at most %d integers", i+1, rankMax)
	}
	return n.inputs[i].data
}

// result adds an output.
func (n *node) result(k kind, shape ...int) *tensor {
	n.results = append(n.results, n.allocate(k, shape...))
	return n.results[len(n.results)-1]
}

// emit adds code that fills a tensor with about the given number of operations.
func (n *node) emit(t *tensor, operations int64, fill func()) {
	if n.operations += operations + int64(len(t.data)); n.operations > limits.ModelOperationsMax {
		refuse("the model needs more than %d operations for a record: use an inference step", limits.ModelOperationsMax)
	}
	n.model.program = append(n.model.program, func() { fill(); t.round() })
}

func (n *node) attribute(name string) message {
	for a := range n.message.children(nodeAttributes) {
		if string(a.child(attributeName)) == name {
			return a
		}
	}
	return nil
}

func (n *node) integer(name string, otherwise int64) int64 {
	if a := n.attribute(name); a != nil {
		return a.integer(attributeInt)
	}
	return otherwise
}

func (n *node) float(name string, otherwise float64) float64 {
	if a := n.attribute(name); a != nil {
		return float64(math.Float32frombits(uint32(a.integer(attributeFloat))))
	}
	return otherwise
}

func (n *node) text(name, otherwise string) string {
	if a := n.attribute(name); a != nil {
		return a.text(attributeText)
	}
	return otherwise
}

func (n *node) integers(name string) []float64 {
	return n.attribute(name).numbers(attributeInts, protowire.VarintType)
}

func (n *node) strings(name string) []float64 {
	return n.internAll(n.attribute(name).children(attributeTexts))
}

// floats returns a list of floats, or its variant in double precision.
func (n *node) floats(name string) []float64 {
	if a := n.attribute(name + "_as_tensor"); a != nil {
		return n.constant(a.child(attributeTensor)).data
	}
	return n.attribute(name).numbers(attributeFloats, protowire.Fixed32Type)
}

// axis returns the attribute "axis" as an index into a tensor's shape.
func (n *node) axis(t *tensor, otherwise int64) int {
	return axisOf(t, float64(n.integer("axis", otherwise)))
}

func axisOf(t *tensor, axis float64) int {
	rank := float64(len(t.shape))
	if axis < -rank || axis >= rank {
		refuse("axis %.0f is not in the shape %v", axis, t.shape)
	}
	return int(axis+rank) % len(t.shape)
}
