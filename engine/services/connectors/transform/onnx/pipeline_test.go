package onnx

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

func pipelineFiles(t testing.TB) []string {
	files, _ := filepath.Glob("testdata/pipelines/*.onnx")
	if len(files) < 20 {
		t.Fatalf("found %d pipelines", len(files))
	}
	return files
}

func load(t *testing.T, file []byte) *Model {
	t.Helper()
	m, err := Load(file)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// runRow runs a model on numbers and strings, with nil for a missing value.
func runRow(m *Model, row []any) ([]byte, error) {
	var numbers []float64
	var texts []string
	for i, value := range row {
		if text, _ := value.(string); m.IsString(i) {
			texts = append(texts, text)
		} else if number, ok := value.(float64); ok {
			numbers = append(numbers, number)
		} else {
			numbers = append(numbers, math.NaN())
		}
	}
	return m.Run(nil, numbers, texts...)
}

func TestPipelinesAgreeWithOnnxruntime(t *testing.T) {
	for _, file := range pipelineFiles(t) {
		t.Run(filepath.Base(file), func(t *testing.T) {
			var c struct {
				Rows    [][]any
				Results []any
			}
			read(t, strings.TrimSuffix(file, "onnx")+"json", &c)
			m := load(t, read(t, file, nil))
			for i, row := range c.Rows {
				var got any
				out, err := runRow(m, row)
				if err == nil && json.Unmarshal(out, &got) != nil || !agree(got, c.Results[i]) {
					t.Errorf("%v gives %s, %v; want %v", row, out, err, c.Results[i])
				}
			}
			if len(m.strings.ids) != m.strings.fixed {
				t.Errorf("the model has kept the strings %q of rows", m.strings.list[m.strings.fixed:])
			}
		})
	}
}

// TestMissingValueIsRefusedOrIrrelevant checks the models without a rule for missing values.
func TestMissingValueIsRefusedOrIrrelevant(t *testing.T) {
	machines, _ := filepath.Glob("testdata/pipelines/*sv*.onnx")
	for _, file := range append(modelFiles(t), machines...) {
		m := load(t, read(t, file, nil))
		for i := range m.Features() {
			with := func(value float64) (string, error) {
				row := make([]float64, m.Features())
				row[i] = value
				out, err := m.Run(nil, row)
				return string(out), err
			}
			low, _ := with(-100)
			high, _ := with(100)
			out, err := with(math.NaN())
			if !errors.Is(err, ErrMissing) && !errors.Is(err, ErrTreesLackMissing) && (out != low || out != high) {
				t.Errorf("%s without feature %d gives %s, %v", file, i, out, err)
			}
		}
	}
}

func TestRowsThatEncodersRefuse(t *testing.T) {
	for _, c := range []struct {
		model string
		row   []any
		want  string
	}{
		{"one-hot-drop", []any{"moon\n", 10.0, "run", 10.0, 0.0}, `the category "moon\n" is unknown`},
		{"one-hot-drop", []any{"north", 11.0, "run", 10.0, 0.0}, `the category 11 is unknown`},
		{"one-hot-drop", []any{strings.Repeat("n", 257), 10.0, "run", 10.0, 0.0}, "has 257 bytes, and at most 256"},
		// These encoders accept unknown categories, but a missing value is not one.
		{"columns", []any{0.0, "north", 0.0, "run", "run", nil, 0.0}, ErrMissing.Error()},
		{"ordinal", []any{"north", nil, 10.0, 0.0}, ErrMissing.Error()},
		{"ordinal", []any{"north", "run", nil, 0.0}, ErrMissing.Error()},
	} {
		m := load(t, read(t, "testdata/pipelines/"+c.model+".onnx", nil))
		if out, err := runRow(m, c.row); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s on %.40v gives %s, %v; want %q", c.model, c.row, out, err, c.want)
		}
	}
}

// onnxruntime cannot load what skl2onnx writes for an imputer on several columns of strings.
func TestFeatureVectorizerJoinsStrings(t *testing.T) {
	input := build(valueName, "s", valueType, build(typeTensor, build(typeElement, int(text), typeShape, build(shapeDims, ""))))
	widths := build(attributeName, "inputdimensions", attributeInts, 1, attributeInts, 1)
	m := load(t, graphOf(1, graphInputs, input,
		graphNodes, op("FeatureVectorizer", "s", "s", "both", nodeAttributes, widths), graphNodes, op("CastLike", "both", "s", "y")))
	if out, err := runRow(m, []any{"a", 0.0}); string(out) != `{"y":["a","a"]}` {
		t.Errorf("got %s, %v", out, err)
	}
}

// rewrite returns a message in which edit has replaced each nested message at the end of a path.
func rewrite(m []byte, edit func(message) []byte, path ...protowire.Number) (out []byte) {
	if len(path) == 0 {
		return edit(m)
	}
	for len(m) > 0 {
		number, _, n := protowire.ConsumeField(m)
		if number == path[0] {
			out = append(out, build(int(number), rewrite(message(m[:n]).child(number), edit, path[1:]...))...)
		} else {
			out = append(out, m[:n]...)
		}
		m = m[n:]
	}
	return out
}

func TestListsOfAWrongLengthAreRefused(t *testing.T) {
	for model, attributes := range map[string]string{
		"svc-rbf-four-probabilities": "classlabels_ints coefficients kernel_params prob_a prob_b rho support_vectors vectors_per_class",
		"svr":                        "coefficients kernel_params n_supports rho support_vectors",
		"columns-imputed":            "imputed_value_floats inputdimensions",
		"ordinal":                    "keys_strings keys_int64s values_int64s",
	} {
		file := read(t, "testdata/pipelines/"+model+".onnx", nil)
		for name := range strings.FieldsSeq(attributes) {
			for _, value := range []int{1, -1, 1 << 62} {
				longer := rewrite(file, func(a message) []byte {
					if a.text(attributeName) != name {
						return a
					}
					return slices.Concat(a, build(attributeInt, value, attributeInts, value, attributeFloats, make([]byte, 4), attributeTexts, "s"))
				}, modelGraph, graphNodes, nodeAttributes)
				if _, err := Load(longer); err == nil {
					t.Errorf("%s loads with a further value %d in %s", model, value, name)
				}
			}
		}
	}
}

func TestWorkOfProbabilitiesIsBounded(t *testing.T) {
	const classes = 200
	var attributes []any
	for name, count := range map[string]int{
		"support_vectors": classes, "coefficients": classes * (classes - 1),
		"rho": classes * (classes - 1) / 2, "prob_a": classes * (classes - 1) / 2, "prob_b": classes * (classes - 1) / 2,
	} {
		attributes = append(attributes, nodeAttributes, build(attributeName, name, attributeFloats, make([]byte, 4*count)))
	}
	for _, name := range []string{"classlabels_ints", "vectors_per_class"} {
		attributes = append(attributes, nodeAttributes, build(attributeName, name, attributeInts, slices.Repeat([]byte{1}, classes)))
	}
	_, err := Load(graphOf(1, graphNodes, op("SVMClassifier", "x", "", "y", attributes...)))
	if !strings.Contains(fmt.Sprint(err), "operations for a record") {
		t.Errorf("got %v", err)
	}
}
