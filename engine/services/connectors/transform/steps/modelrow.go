package steps

import (
	"fmt"
	"math"

	"github.com/tidwall/gjson"

	"cairn/engine/base/plural"
	"cairn/engine/services/connectors/transform/onnx"
)

// modelRow is a record's features as a model takes them. Unlike the row of an inference step, it may
// have strings and missing values.
type modelRow struct {
	numbers []float64
	strings []string
	missing []int        // the positions of the features
	blank   gjson.Result // the value of the first missing feature
}

// read replaces the row with a document's features.
func (r *modelRow) read(f features, d document, model *onnx.Model) error {
	clear(r.strings) // they refer to an earlier record
	r.numbers, r.strings, r.missing = r.numbers[:0], r.strings[:0], r.missing[:0]
	if f.vector != nil {
		return r.readVector(f, d, model)
	}
	absent := 0
	for _, field := range f.fields {
		value := field.in(d)
		if want := r.add(value, model); want != "" {
			return field.errNot(want, value)
		}
		if !value.Exists() {
			absent++
		}
	}
	if absent == len(f.fields) && absent > 1 { // a record of another kind must not get a prediction
		return fmt.Errorf("field %s is missing or null, and so are all other features", f.fields[0])
	}
	return nil
}

func (r *modelRow) readVector(f features, d document, model *onnx.Model) error {
	found := f.vector.in(d)
	elements := found.Array()
	if !found.IsArray() || len(elements) == 0 {
		return f.vector.errNot("an array of numbers", found)
	}
	for i, element := range elements {
		if want := r.add(element, model); want != "" && model.IsString(i) {
			return fmt.Errorf("field %s is not %s: %.80s", f.nameAt(i), want, element.Raw)
		} else if want != "" {
			return f.vector.errNot("an array of numbers", found)
		}
	}
	return nil
}

// add appends the next feature, or returns what its value should have been. For a string, a number or
// a boolean counts as it is written, because a CSV file does not say that a column of codes is text.
func (r *modelRow) add(value gjson.Result, model *onnx.Model) (want string) {
	position := len(r.numbers) + len(r.strings)
	if model.IsString(position) {
		text := value.Raw
		switch value.Type {
		case gjson.JSON:
			return "a string"
		case gjson.String, gjson.Null:
			text = value.Str
		}
		if r.strings = append(r.strings, text); text == "" {
			r.addMissing(position, value)
		}
		return ""
	}
	n, ok := numberOf(value)
	if !ok {
		if !isBlank(value) {
			return "a number"
		}
		n = math.NaN()
		r.addMissing(position, value)
	}
	r.numbers = append(r.numbers, n)
	return ""
}

func (r *modelRow) addMissing(position int, value gjson.Result) {
	if r.missing = append(r.missing, position); len(r.missing) == 1 {
		r.blank = value
	}
}

// errMissing names the first feature that is missing.
func (r *modelRow) errMissing(f features) error {
	if r.blank.Type == gjson.Null {
		return fmt.Errorf("field %s is missing or null", f.nameAt(r.missing[0]))
	}
	return fmt.Errorf("field %s has no usable value: %.80s", f.nameAt(r.missing[0]), r.blank.Raw)
}

// errUnhandled names all features that are missing, because a model does not say which one it needs.
func (r *modelRow) errUnhandled(f features, cause error) error {
	if len(r.missing) == 1 {
		return fmt.Errorf("%w, and %w", r.errMissing(f), cause)
	}
	var names []string
	for _, position := range r.missing {
		names = append(names, f.nameAt(position))
	}
	return fmt.Errorf("fields %s have no value, and for at least one of them %w", plural.List(names), cause)
}

// nameAt returns the path of the feature at a position.
func (f features) nameAt(position int) string {
	if f.vector != nil {
		return fmt.Sprintf("%s.%d", f.vector, position)
	}
	return f.fields[position].String()
}
