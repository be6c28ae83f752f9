// Package onnx evaluates small ONNX models, one row at a time: the linear models, tree ensembles and
// dense networks that skl2onnx and similar converters write. No maintained library in pure Go has
// the operators of ai.onnx.ml.
//
// Load fixes the batch size at one, so it knows the shape of every tensor. It checks all shapes,
// allocates all buffers, and turns each node into a closure. Run therefore allocates nothing, and
// its work is bounded by limits.ModelOperationsMax. The package is pure, and files are untrusted.
package onnx

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"cairn/engine/internal/plural"
	"cairn/engine/limits"
)

// Field numbers of onnx.proto.
const (
	modelGraph, modelOpsets                                = 7, 8
	opsetDomain, opsetVersion                              = 1, 2
	graphNodes, graphConstants, graphInputs, graphOutputs  = 1, 5, 11, 12
	valueName, valueType                                   = 1, 2
	typeTensor, typeElement, typeShape, shapeDims, dimSize = 1, 1, 2, 1, 1
)

// Model is a loaded model. It owns the buffers that Run fills, so only one goroutine may use it.
type Model struct {
	inputs    []*tensor
	outputs   []*tensor
	names     []string // of the outputs
	operators []string
	program   []func()
	failure   error // of the current run
}

// loader builds a Model.
type loader struct {
	model      *Model
	opset      int64 // of the default domain
	tensors    map[string]*tensor
	elements   int64
	operations int64
}

// refusal is the panic with which the loader leaves a file that it cannot use. Load recovers it.
type refusal string

func refuse(format string, args ...any) { panic(refusal(fmt.Sprintf(format, args...))) }

// Load reads an ONNX file. The error names what is damaged, unsupported or too large.
func Load(file []byte) (m *Model, err error) {
	if len(file) > limits.ModelBytesMax {
		return nil, fmt.Errorf("the model has %d bytes, and at most %d MiB are allowed: use an inference step for larger models",
			len(file), limits.ModelBytesMax>>20)
	}
	if err := otherFormat(file); err != nil {
		return nil, err
	}
	where := ""
	defer func() {
		switch r := recover().(type) {
		case nil:
		case refusal:
			m, err = nil, errors.New(where+string(r))
		default:
			panic(r)
		}
	}()
	graph := message(file).child(modelGraph)
	if graph == nil {
		refuse("not an ONNX model: the file has no graph")
	}
	l := &loader{model: &Model{operators: operatorsOf(graph)}, opset: opsetOf(file), tensors: map[string]*tensor{}}
	for constant := range graph.children(graphConstants) {
		l.define(constant.text(tensorName), l.constant(constant))
	}
	for input := range graph.children(graphInputs) {
		if name := input.text(valueName); l.tensors[name] == nil { // old files list constants as inputs
			where = fmt.Sprintf("input %.80q: ", name)
			l.input(name, input.child(valueType).child(typeTensor))
		}
	}
	for n := range graph.children(graphNodes) {
		where = fmt.Sprintf("%s node %.80q: ", n.text(nodeOperator), n.text(nodeName))
		l.compile(n)
	}
	where = ""
	l.outputs(graph)
	return l.model, nil
}

// otherFormat recognizes the files that are uploaded in place of a model by mistake.
func otherFormat(file []byte) error {
	switch start := string(file[:min(len(file), 4)]); {
	case start == "":
		return errors.New("not an ONNX model: the file is empty")
	case start[0] == 0x80:
		return errors.New("not an ONNX model but a Python pickle: convert the model with skl2onnx")
	case start == "PK\x03\x04":
		return errors.New("not an ONNX model but a ZIP archive, as PyTorch and Keras save: export the model to ONNX")
	case start == "vers":
		return errors.New("not an ONNX model but a Git LFS pointer: run git lfs pull")
	}
	return nil
}

func opsetOf(model message) int64 {
	for opset := range model.children(modelOpsets) {
		if domain := opset.text(opsetDomain); domain == "" || domain == "ai.onnx" {
			return opset.integer(opsetVersion)
		}
	}
	return 0
}

// operatorsOf lists the graph's operators, and refuses all unsupported ones at once.
func operatorsOf(graph message) []string {
	var used, unsupported []string
	count := 0
	for n := range graph.children(graphNodes) {
		if count++; count > limits.ModelNodesMax {
			refuse("the graph has more than %d nodes", limits.ModelNodesMax)
		}
		name := n.text(nodeOperator)
		if domain := n.text(nodeDomain); domain != "" && domain != "ai.onnx" && domain != "ai.onnx.ml" {
			name = domain + "." + name
		}
		if operator(name) != nil {
			used = append(used, name)
		} else {
			unsupported = append(unsupported, fmt.Sprintf("%.80q", name))
		}
	}
	slices.Sort(used)
	slices.Sort(unsupported)
	if unsupported = slices.Compact(unsupported); len(unsupported) > 0 {
		refuse("unsupported %s %s: use an inference step for this model",
			plural.Choose(len(unsupported), "operator", "operators"), plural.List(unsupported))
	}
	return slices.Clone(slices.Compact(used))
}

func (l *loader) define(name string, t *tensor) {
	if l.tensors[name] != nil {
		refuse("%.80q is defined twice", name)
	}
	if len(l.tensors) >= 3*limits.ModelNodesMax {
		refuse("the graph has more than %d values", 3*limits.ModelNodesMax)
	}
	l.tensors[name] = t
}

func (l *loader) input(name string, typ message) {
	if typ == nil || typ.integer(typeElement) == int64(text) {
		refuse("only tensors of numbers are supported")
	}
	var shape []int
	for dim := range typ.child(typeShape).children(shapeDims) {
		size := dim.integer(dimSize)
		switch {
		case size <= 0 && len(shape) == 0:
			size = 1 // the batch
		case size <= 0 || len(shape) == rankMax:
			refuse("dimension %d must have a fixed size", len(shape))
		}
		shape = append(shape, dimension(size))
	}
	t := l.allocate(kindOf(typ.integer(typeElement)), shape...)
	l.define(name, t)
	if l.model.inputs = append(l.model.inputs, t); l.model.Features() > limits.StepFieldsMax {
		refuse("the model takes more than %d features", limits.StepFieldsMax)
	}
}

func (l *loader) outputs(graph message) {
	elements := 0
	for output := range graph.children(graphOutputs) {
		name := output.text(valueName)
		t := l.tensors[name]
		if t == nil || slices.Contains(l.model.names, name) || len(name) > labelBytesMax {
			refuse("output %.80q is not computed, is listed twice, or has too long a name", name)
		}
		if elements += len(t.data); elements > limits.ModelOutputElementsMax {
			refuse("the outputs have more than %d values", limits.ModelOutputElementsMax)
		}
		l.model.outputs, l.model.names = append(l.model.outputs, t), append(l.model.names, name)
	}
	if len(l.model.inputs) == 0 || len(l.model.outputs) == 0 {
		refuse("the model has no input or no output")
	}
}

// Features returns the length of a row: the number of values in all inputs, in their order.
func (m *Model) Features() (n int) {
	for _, input := range m.inputs {
		n += len(input.data)
	}
	return n
}

// Outputs returns the names of the outputs.
func (m *Model) Outputs() []string { return m.names }

// Operators returns the names of the operators that the model uses, sorted.
func (m *Model) Operators() []string { return m.operators }

// Run evaluates the model on a row of Features values, and appends a JSON object with the outputs by
// name. An output with one value is that value, the output of ZipMap is an object, and any other is a
// flat array. NaN and infinities become null.
func (m *Model) Run(dst []byte, row []float64) ([]byte, error) {
	if len(row) != m.Features() {
		return dst, fmt.Errorf("the model takes %s, not %d", plural.Count(m.Features(), "feature"), len(row))
	}
	for _, input := range m.inputs {
		row = row[copy(input.data, row):]
		input.round()
	}
	m.failure = nil
	for _, step := range m.program {
		if step(); m.failure != nil {
			return dst, m.failure
		}
	}
	dst = append(dst, '{')
	for i, output := range m.outputs {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = output.appendJSON(append(appendString(dst, m.names[i]), ':'))
	}
	return append(dst, '}'), nil
}

// index converts a value to an index below n. It fails the run if the value is out of range.
func (m *Model) index(v float64, n int) int {
	if v < 0 {
		v += float64(n)
	}
	if v >= 0 && v < float64(n) {
		return int(v)
	}
	m.failure = errors.New("the model uses an index beyond " + strconv.Itoa(n-1))
	return 0
}
