package onnx

import (
	"encoding/json"
	"math"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"

	"cairn/engine/base/limits"
)

// Field numbers of TensorProto.
const (
	tensorDims, tensorType, tensorName, tensorRaw, tensorLocation        = 1, 2, 8, 9, 14
	tensorFloats, tensorInt32s, tensorStrings, tensorInt64s, tensorReals = 4, 5, 6, 7, 10
)

const (
	rankMax       = 8
	labelBytesMax = 256
)

// kind is a type of elements, numbered as in TensorProto.DataType.
type kind int

const (
	float   kind = 1
	int32s  kind = 6
	int64s  kind = 7
	text    kind = 8
	boolean kind = 9
	double  kind = 11
)

func kindOf(dataType int64) kind {
	for _, k := range []kind{float, int32s, int64s, text, boolean, double} {
		if int64(k) == dataType {
			return k
		}
	}
	refuse("unsupported element type %d: use float, double, int32, int64, bool or string", dataType)
	return 0
}

// tensor is a value in the graph. Every kind of element is held as a float64, so that each operator
// is written once. Integers are exact up to 2^53, and a string is its number in the
// model's stringTable.
type tensor struct {
	kind     kind
	shape    []int
	data     []float64 // row-major, never empty
	tested   *tensor   // the strings that this tensor compares with one string, or nil
	keys     []string  // of the output of ZipMap: one for each element
	constant bool
}

func dimension(size int64) int {
	if size < 1 || size > limits.ModelElementsMax {
		refuse("a dimension of size %d is not supported", size)
	}
	return int(size)
}

func size(shape []int) int {
	if len(shape) > rankMax {
		refuse("a tensor has more than %d dimensions", rankMax)
	}
	n := 1
	for _, d := range shape {
		n = dimension(int64(n) * int64(d))
	}
	return n
}

// reserve accounts for memory that the model keeps.
func (l *loader) reserve(elements int) {
	if l.elements += int64(elements); l.elements > limits.ModelElementsMax {
		refuse("the model has more than %d weights and intermediate values: use an inference step", limits.ModelElementsMax)
	}
}

func (l *loader) allocate(k kind, shape ...int) *tensor {
	l.reserve(size(shape))
	return &tensor{kind: k, shape: shape, data: make([]float64, size(shape))}
}

// constant decodes a TensorProto.
func (l *loader) constant(m message) *tensor {
	if m.integer(tensorLocation) != 0 {
		refuse("the weights are in another file: save the model as one file, without external data")
	}
	t := &tensor{kind: kindOf(m.integer(tensorType)), constant: true}
	for _, d := range m.numbers(tensorDims, protowire.VarintType) {
		if t.shape = append(t.shape, dimension(int64(max(min(d, 1<<31), -1)))); len(t.shape) > rankMax {
			break
		}
	}
	l.reserve(size(t.shape))
	switch raw := m.child(tensorRaw); {
	case t.kind == text:
		t.data = l.internAll(m.children(tensorStrings))
	case len(raw) > 0:
		t.data = decodeRaw(raw, t.kind, size(t.shape))
	case t.kind == float:
		t.data = m.numbers(tensorFloats, protowire.Fixed32Type)
	case t.kind == double:
		t.data = m.numbers(tensorReals, protowire.Fixed64Type)
	case t.kind == int64s:
		t.data = m.numbers(tensorInt64s, protowire.VarintType)
	default:
		t.data = m.numbers(tensorInt32s, protowire.VarintType)
	}
	if len(t.data) != size(t.shape) {
		refuse("constant %.80q does not have the %d values of its shape", m.text(tensorName), size(t.shape))
	}
	return t
}

// decodeRaw decodes n little-endian elements. It returns nil if raw has another length.
func decodeRaw(raw []byte, k kind, n int) []float64 {
	width := 4
	switch k {
	case boolean:
		width = 1
	case int64s, double:
		width = 8
	}
	if len(raw) != n*width {
		return nil
	}
	data := make([]float64, n)
	for i := range data {
		four, _ := protowire.ConsumeFixed32(raw[i*width:])
		eight, _ := protowire.ConsumeFixed64(raw[i*width:])
		switch k {
		case float:
			data[i] = float64(math.Float32frombits(four))
		case double:
			data[i] = math.Float64frombits(eight)
		case int32s:
			data[i] = float64(int32(four))
		case int64s:
			data[i] = float64(int64(eight))
		default:
			data[i] = truth(raw[i] != 0)
		}
	}
	return data
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// round gives every element the precision of the tensor's kind. NaN stays.
func (t *tensor) round() {
	switch t.kind {
	case float:
		for i, v := range t.data {
			t.data[i] = float64(float32(v))
		}
	case int32s, int64s:
		for i, v := range t.data {
			t.data[i] = math.Trunc(v)
		}
	case boolean:
		for i, v := range t.data {
			if !math.IsNaN(v) {
				t.data[i] = truth(v != 0)
			}
		}
	}
}

// split returns the number of elements before, along and after an axis.
func (t *tensor) split(axis int) (outer, along, inner int) {
	return size(t.shape[:axis]), t.shape[axis], size(t.shape[axis+1:])
}

func (m *Model) appendJSON(dst []byte, t *tensor) []byte {
	if t.keys == nil && len(t.data) == 1 {
		return m.appendElement(dst, t.kind, t.data[0])
	}
	brackets := "[]"
	if t.keys != nil {
		brackets = "{}"
	}
	dst = append(dst, brackets[0])
	for i, v := range t.data {
		if i > 0 {
			dst = append(dst, ',')
		}
		if t.keys != nil {
			dst = append(appendString(dst, t.keys[i]), ':')
		}
		dst = m.appendElement(dst, t.kind, v)
	}
	return append(dst, brackets[1])
}

func (m *Model) appendElement(dst []byte, k kind, v float64) []byte {
	switch {
	case math.IsNaN(v) || math.IsInf(v, 0):
		return append(dst, "null"...)
	case k == text:
		return appendString(dst, m.strings.list[int(v)])
	case k == boolean:
		return strconv.AppendBool(dst, v != 0)
	case k == float:
		return strconv.AppendFloat(dst, v, 'g', -1, 32)
	case k == double:
		return strconv.AppendFloat(dst, v, 'g', -1, 64)
	}
	return strconv.AppendFloat(dst, v+0, 'f', 0, 64) // adding 0 turns -0 into 0
}

func appendString(dst []byte, s string) []byte {
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			quoted, _ := json.Marshal(s) // a string always encodes
			return append(dst, quoted...)
		}
	}
	return append(append(append(dst, '"'), s...), '"')
}
