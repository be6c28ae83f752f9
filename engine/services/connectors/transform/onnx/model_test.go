package onnx

import (
	"bytes"
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"pgregory.net/rapid"

	"cairn/engine/base/limits"
)

// The files in testdata are written by test/suites/transforms/testdata/models.py.

func read(t testing.TB, file string, into any) []byte {
	t.Helper()
	data, err := os.ReadFile(file)
	if err == nil && into != nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func modelFiles(t testing.TB) []string {
	files, _ := filepath.Glob("testdata/*.onnx")
	if len(files) < 8 {
		t.Fatalf("found %d models", len(files))
	}
	return files
}

func agree(got, want any) bool {
	switch want := want.(type) {
	case float64:
		got, ok := got.(float64)
		return ok && math.Abs(got-want) <= 1e-5
	case []any:
		got, _ := got.([]any)
		for i := range min(len(got), len(want)) {
			if !agree(got[i], want[i]) {
				return false
			}
		}
		return len(got) == len(want)
	case map[string]any:
		got, _ := got.(map[string]any)
		for name := range want {
			if !agree(got[name], want[name]) {
				return false
			}
		}
		return len(got) == len(want)
	}
	return got == want
}

func TestAgreesWithOnnxruntime(t *testing.T) {
	var rows [][]float64
	read(t, "testdata/rows.json", &rows)
	for _, file := range modelFiles(t) {
		t.Run(filepath.Base(file), func(t *testing.T) {
			var want []any
			read(t, strings.TrimSuffix(file, "onnx")+"json", &want)
			m, err := Load(read(t, file, nil))
			if err != nil {
				t.Fatal(err)
			}
			for i, row := range rows {
				var got any
				out, err := m.Run(nil, row)
				if err != nil || json.Unmarshal(out, &got) != nil || !agree(got, want[i]) {
					t.Fatalf("row %d gives %s, %v; want %v", i, out, err, want[i])
				}
			}
		})
	}
}

// build encodes a message from pairs of a field number and an int, a string or a message.
func build(pairs ...any) (m []byte) {
	for i := 0; i < len(pairs); i += 2 {
		number := protowire.Number(pairs[i].(int))
		switch v := pairs[i+1].(type) {
		case int:
			m = protowire.AppendVarint(protowire.AppendTag(m, number, protowire.VarintType), uint64(v))
		case string:
			m = protowire.AppendString(protowire.AppendTag(m, number, protowire.BytesType), v)
		case []byte:
			m = protowire.AppendBytes(protowire.AppendTag(m, number, protowire.BytesType), v)
		}
	}
	return m
}

// graphOf returns a model from an input x with a number of features to an output y.
func graphOf(features int, pairs ...any) []byte {
	shape := build(shapeDims, "", shapeDims, build(dimSize, features))
	input := build(valueName, "x", valueType, build(typeTensor, build(typeElement, int(float), typeShape, shape)))
	return build(modelGraph, build(append(pairs, graphInputs, input, graphOutputs, build(valueName, "y"))...))
}

func op(name, a, b, out string, pairs ...any) []byte {
	return build(append(pairs, nodeOperator, name, nodeInputs, a, nodeInputs, b, nodeOutputs, out)...)
}

func TestRefusals(t *testing.T) {
	forest := read(t, "testdata/forest.onnx", nil)
	column := build(tensorName, "c", tensorType, int(float), tensorDims, 5000, tensorDims, 1, tensorRaw, make([]byte, 20000))
	// The first tree's root gets its grandchild as a child.
	shared := bytes.Replace(forest, []byte("nodes_truenodeids\x40\x01"), []byte("nodes_truenodeids\x40\x02"), 1)
	for want, file := range map[string][]byte{
		"the file is empty":    nil,
		"a Python pickle":      {0x80, 4},
		"truncated or damaged": forest[:len(forest)/2],
		"at most 16 MiB":       make([]byte, limits.ModelBytesMax+1),
		"has two parents":      shared,
		`unsupported operators "Conv", "com.microsoft.Add"`: graphOf(1, graphNodes, op("Conv", "x", "", "a"), graphNodes, op("Add", "a", "a", "y", nodeDomain, "com.microsoft")),
		`input "y" is not computed before this node`:        graphOf(1, graphNodes, op("Add", "x", "y", "y")),
		"must have a fixed size":                            graphOf(0),
		"more than 1024 features":                           graphOf(2000),
		"a dimension of size 5000000":                       graphOf(1000, graphConstants, column, graphNodes, op("Add", "x", "c", "y")),
		"more than 4194304 weights":                         graphOf(500, graphConstants, column, graphNodes, op("Add", "x", "c", "y")),
		"the outputs have more than 4096":                   graphOf(1, graphConstants, column, graphNodes, op("Add", "x", "c", "y")),
		"cannot be multiplied":                              graphOf(2, graphConstants, column, graphNodes, op("MatMul", "x", "c", "y")),
		"weights are in another file":                       graphOf(1, graphConstants, build(tensorLocation, 1)),
	} {
		if _, err := Load(file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestBadIndexFailsOneRow(t *testing.T) {
	table := build(tensorName, "t", tensorType, int(int64s), tensorDims, 2, tensorInt64s, 7, tensorInt64s, 8)
	m, err := Load(graphOf(1, graphConstants, table, graphNodes, op("Gather", "t", "x", "y")))
	if err != nil {
		t.Fatal(err)
	}
	if out, err := m.Run(nil, []float64{2}); err == nil {
		t.Errorf("index 2 gives %s", out)
	}
	if out, err := m.Run(nil, []float64{-1}); string(out) != `{"y":8}` {
		t.Errorf("index -1 gives %s, %v", out, err)
	}
}

// TestRandomGraphs tries the combinations of operators, shapes and attributes that mutated files
// rarely reach. Load must refuse a graph, or it must run.
func TestRandomGraphs(t *testing.T) {
	operators := strings.Fields(`Add Less Relu Cast Reshape Flatten Concat Gather ArrayFeatureExtractor MatMul Gemm Softmax ArgMax ReduceSum
		Normalizer ZipMap LabelEncoder Identity Where CastLike FeatureVectorizer Imputer OneHotEncoder`)
	attributes := strings.Fields(`axis axes to transB keepdims classlabels_int64s keys_int64s keys_strings values_int64s values_strings
		inputdimensions imputed_value_int64s cats_int64s cats_strings zeros`)
	small, loaded := rapid.IntRange(-2, 3), 0
	rapid.Check(t, func(t *rapid.T) {
		for range 20 {
			constant, elements := build(tensorName, "c", tensorType, rapid.SampledFrom([]int{int(int64s), int(int64s), int(text)}).Draw(t, "type")), 1
			for _, d := range rapid.SliceOfN(rapid.IntRange(1, 3), 0, 3).Draw(t, "shape") {
				constant, elements = append(constant, build(tensorDims, d)...), elements*d
			}
			for range elements {
				constant = append(constant, build(tensorInt64s, small.Draw(t, "element"), tensorStrings, "s")...)
			}
			graph, names := []any{graphConstants, constant}, []string{"x", "c"}
			for _, out := range []string{"a", "y"}[rapid.IntRange(0, 1).Draw(t, "skipped"):] {
				var settings []any
				for _, name := range rapid.SliceOfN(rapid.SampledFrom(attributes), 0, 3).Draw(t, "attributes") {
					v := small.Draw(t, name)
					settings = append(settings, nodeAttributes, build(attributeName, name, attributeInt, v, attributeInts, v, attributeTexts, "s"))
				}
				input := rapid.SampledFrom(names)
				operator := rapid.SampledFrom(operators).Draw(t, "operator")
				if operator == "Where" {
					settings = append(settings, nodeInputs, input.Draw(t, "condition"))
				}
				graph = append(graph, graphNodes, op(operator, input.Draw(t, "a"), input.Draw(t, "b"), out, settings...))
				names = append(names, out)
			}
			if m, err := Load(graphOf(rapid.IntRange(1, 3).Draw(t, "features"), graph...)); err == nil {
				loaded++
				for _, row := range [][]float64{{1, -1, 2}, {math.NaN(), 0, 1}} {
					if out, err := m.Run(nil, row[:m.Features()]); err == nil && !json.Valid(out) {
						t.Fatalf("the output is %s", out)
					}
				}
			}
		}
	})
	if loaded < 20 { // -short draws only 400
		t.Errorf("only %d graphs were valid", loaded)
	}
}

func FuzzLoad(f *testing.F) {
	for _, file := range append(modelFiles(f), pipelineFiles(f)...) {
		f.Add(read(f, file, nil), 0.5, "north")
		f.Add(read(f, file, nil), math.NaN(), "")
	}
	f.Fuzz(func(t *testing.T, file []byte, value float64, category string) {
		m, err := Load(file)
		if err != nil {
			return
		}
		row := make([]any, m.Features())
		for i := range row {
			if row[i] = value * float64(i-1); m.IsString(i) {
				row[i] = category
			}
		}
		if out, err := runRow(m, row); err == nil && !json.Valid(out) {
			t.Fatalf("the output is %s", out)
		}
	})
}
