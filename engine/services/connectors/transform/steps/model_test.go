package steps

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"cairn/engine/services/connectors/transform/onnx"
)

func TestMissingFeatures(t *testing.T) {
	const (
		three    = `fields = ["a", "b", "c"]`
		four     = `fields = ["a", "b", "c", "d"]`
		allow    = `; missing = "allow"`
		useTrees = `: set missing = "allow" to let the model's trees handle missing values`
	)
	nan := math.NaN()
	for _, c := range []struct {
		model, settings, value string
		numbers                []float64 // the row that the model must get, with strings
		strings                []string
		reason                 string // or else the dead letter's
	}{
		{model: "imputer", settings: three, value: `{"b":null,"c":1}`, numbers: []float64{nan, nan, 1}},
		{model: "imputer", settings: three, value: `{"a":"","b":"NaN","c":"2"}`, numbers: []float64{nan, nan, 2}},
		{model: "imputer", settings: `vector = "v"`, value: `{"v":[null,1,2]}`, numbers: []float64{nan, 1, 2}},
		{model: "imputer", settings: three, value: `{"a":"high","b":1,"c":1}`, reason: `field .a is not a number: "high"`},
		{model: "imputer", settings: three, value: `{"alive":true}`, reason: "field .a is missing or null, and so are all other features"},
		{model: "imputer", settings: `vector = "v"`, value: `{}`, reason: "field .v is missing or null"},
		{model: "imputer", settings: three + `; missing = "fail"`, value: `{"a":1,"b":"","c":1}`, reason: `field .b has no usable value: ""`},
		{model: "columns-half-imputed", settings: `fields = ["a", "b"]`, value: `{"a":1}`, reason: "field .b is missing or null, and the model has no rule for a missing value"},
		{model: "boosting-two", settings: four, value: `{"b":1,"c":1,"d":1}`, reason: "field .a is missing or null" + useTrees},
		{model: "boosting-two", settings: four + allow, value: `{"b":1,"c":1,"d":1}`, numbers: []float64{nan, 1, 1, 1}},
		{model: "ordinal-boosting", settings: `fields = ["s", "a"]`, value: `{"s":"north"}`, reason: "field .a is missing or null" + useTrees},
		{model: "ordinal-boosting", settings: `fields = ["s", "a"]`, value: `{"s":"moon","a":1}`, numbers: []float64{1}, strings: []string{"moon"}},
		{model: "forest-as-exported", settings: `fields = ["a", "b"]`, value: `{"b":1}`, reason: "field .a is missing or null"},
		{
			model: "forest-as-exported", settings: `fields = ["a", "b"]` + allow, value: `{"b":1}`,
			reason: "field .a is missing or null, and the model's trees were exported without branches for missing values",
		},
		{
			model: "svr", settings: `vector = "v"` + allow, value: `{"v":[1,null,1,null]}`,
			reason: "fields .v.1, .v.3 have no value, and for at least one of them the model has no rule for a missing value",
		},
		{model: "one-hot-gaps", settings: `fields = ["x", "y", "z"]`, value: `{"y":"s\u00fcd","z":1}`, numbers: []float64{1}, strings: []string{"nan", "süd"}},
		{model: "one-hot-gaps", settings: `vector = "v"`, value: `{"v":[[],"north",1]}`, reason: "field .v.0 is not a string: []"},
		{
			model: "columns-double", settings: three, value: `{"a":1,"b":10,"c":1.50}`,
			reason: `model "m": the category "1.50" is unknown: train the encoder with it, or with handle_unknown='ignore'`,
		},
	} {
		m, want := loadModel(t, "pipelines/"+c.model), "step 1 (model): "+c.reason
		if c.reason == "" {
			outputs, err := m.Run(nil, c.numbers, c.strings...)
			if err != nil {
				t.Fatal(err)
			}
			want = strings.TrimSuffix(c.value, "}") + `,"prediction":` + string(outputs) + "}"
		}
		p := start(t, file(`type = "model"; model = "m"; `+c.settings), Env{Models: map[string]*onnx.Model{"m": m}})
		expect(t, process(p, record("", 0, c.value)), want)
	}
}

func TestMisspelledFeatureIsReportedThoughImputed(t *testing.T) {
	p := start(t, file(`type = "model"; model = "m"; fields = ["A", "b", "c"]`), Env{Models: map[string]*onnx.Model{"m": loadModel(t, "pipelines/imputer")}})
	process(p, record("", 0, `{"a":1,"c":3}`), record("", 0, `{"a":1,"b":2,"c":3}`))
	expect(t, []string{fmt.Sprint(p.env.Group.Survey.Missing(1))}, "[{step 1 (model) .A true}]")
}

func TestFieldsMustFitNamedInputs(t *testing.T) {
	const order = `; its inputs are, in this order, ["wide" "line" "site"]`
	m := loadModel(t, "pipelines/columns-double")
	for fields, want := range map[string]string{
		`["wide", "line", "site"]`: "<nil>",
		`["w", "line", "at.site"]`: "<nil>",
		`["line", "wide", "site"]`: "<nil>",
		`["line", "w", "site"]`:    `step 1 (model): model "m": field "line" is named like input "line", but is in the position of "wide": reorder the fields, or rename them in a jq step` + order,
		`["wide", "line"]`:         `step 1 (model): model "m" takes 3 features, but the step lists 2 fields` + order,
	} {
		d, _ := Parse(file(`type = "model"; model = "m"; fields = ` + fields))
		expect(t, []string{fmt.Sprint(d.CheckModel("m", m))}, want)
	}
}

func TestNamedInputsAreMatchedByName(t *testing.T) {
	m := loadModel(t, "pipelines/columns-double")
	const value = `{"wide":1,"line":10,"site":"north"}`
	score := func(fields string) []string {
		p := start(t, file(`type = "model"; model = "m"; fields = `+fields), Env{Models: map[string]*onnx.Model{"m": m}})
		return process(p, record("", 0, value))
	}
	want := score(`["wide", "line", "site"]`)
	if !strings.Contains(want[0], `"prediction"`) {
		t.Fatal(want)
	}
	expect(t, score(`["site", "wide", "line"]`), want...)
}
