// Package onnx evaluates small ONNX models, one row at a time: the imputers, encoders, linear
// models, support vector machines, tree ensembles and dense networks that skl2onnx and similar
// converters write. No maintained library in pure Go has the operators of ai.onnx.ml.
//
// Load fixes the batch size at one, so it knows the shape of every tensor. It checks all shapes,
// allocates all buffers, and turns each node into a closure. Run therefore allocates nothing, and
// its work is bounded by limits.ModelOperationsMax. The package is pure, and files are untrusted.
package onnx

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"cairn/engine/base/limits"
	"cairn/engine/base/plural"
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
	inputs     []*tensor
	inputNames []string
	isString   []bool // by feature
	outputs    []*tensor
	names      []string // of the outputs
	operators  []string
	program    []func()
	strings    stringTable

	imputes, routes bool // see the methods

	// The state of the current run.
	failure            error
	incomplete, routed bool // incomplete means that NaN is a missing value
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
	l.model.strings.ids = map[string]int{}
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
	if typ == nil {
		refuse("only tensors of numbers or strings are supported")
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
	m := l.model
	if m.Features()+len(t.data) > limits.StepFieldsMax {
		refuse("the model takes more than %d features", limits.StepFieldsMax)
	}
	m.inputs, m.inputNames = append(m.inputs, t), append(m.inputNames, fmt.Sprintf("%.80s", name))
	m.isString = append(m.isString, slices.Repeat([]bool{t.kind == text}, len(t.data))...)
	m.imputes = m.imputes || t.kind == text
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
		l.requireComplete(t)
	}
	if len(l.model.inputs) == 0 || len(l.model.outputs) == 0 {
		refuse("the model has no input or no output")
	}
}

// Features returns the length of a row: the number of values in all inputs, in their order.
func (m *Model) Features() int { return len(m.isString) }

// IsString reports whether the model has a feature at a position of the row, and it is a string.
func (m *Model) IsString(feature int) bool { return feature < len(m.isString) && m.isString[feature] }

// Inputs returns the names of the inputs. A model for a data frame has an input for each column.
func (m *Model) Inputs() []string { return m.inputNames }

// Outputs returns the names of the outputs.
func (m *Model) Outputs() []string { return m.names }

// Operators returns the names of the operators that the model uses, sorted.
func (m *Model) Operators() []string { return m.operators }

// Run evaluates the model on a row, and appends a JSON object with the outputs by name. An output with
// one value is that value, the output of ZipMap is an object, and any other is a flat array. NaN and
// infinities become null.
//
// The row's numbers and its strings are each in the order of the features. NaN and "" are missing
// values. The error is ErrMissing or ErrTreesLackMissing if the model cannot handle one of them.
func (m *Model) Run(dst []byte, numbers []float64, strings ...string) ([]byte, error) {
	defer m.strings.forgetRow()
	if err := m.begin(numbers, strings); err != nil {
		return dst, err
	}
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
		dst = m.appendJSON(append(appendString(dst, m.names[i]), ':'), output)
	}
	return append(dst, '}'), nil
}

// begin starts a run, and fills the inputs.
func (m *Model) begin(numbers []float64, strings []string) (err error) {
	m.failure, m.incomplete, m.routed = nil, false, false
	if n := len(numbers) + len(strings); n != m.Features() {
		return fmt.Errorf("the model takes %s, not %d", plural.Count(m.Features(), "feature"), n)
	}
	for i, input := range m.inputs {
		switch {
		case input.kind != text && len(numbers) >= len(input.data):
			numbers = numbers[copy(input.data, numbers):]
			input.round()
		case input.kind == text && len(strings) >= len(input.data):
			for j := range input.data {
				if input.data[j], err = m.strings.feature(strings[j]); err != nil {
					return err
				}
			}
			strings = strings[len(input.data):]
		default:
			return fmt.Errorf("the row has no values of the type of input %q", m.inputNames[i])
		}
		m.incomplete = m.incomplete || slices.ContainsFunc(input.data, math.IsNaN)
	}
	return nil
}

// index converts a value to an index below n. It fails the run if the value is out of range.
func (m *Model) index(v float64, n int) int {
	if v < 0 {
		v += float64(n)
	}
	if v >= 0 && v < float64(n) {
		return int(v)
	}
	if m.incomplete && math.IsNaN(v) {
		m.failure = ErrMissing
	} else {
		m.failure = errors.New("the model uses an index beyond " + strconv.Itoa(n-1))
	}
	return 0
}
