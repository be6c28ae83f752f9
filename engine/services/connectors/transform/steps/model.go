package steps

import (
	"errors"
	"fmt"

	"cairn/engine/base/limits"
	"cairn/engine/base/plural"
	"cairn/engine/services/connectors/transform/onnx"
)

// features says how a record becomes a row of numbers: from a list of fields, or from one array.
type features struct {
	fields []*field
	vector *field
	into   string
}

func parseFeatures(s *settings) features {
	f := features{s.fields("fields", limits.StepFieldsMax), s.field("vector"), s.into("prediction")}
	switch {
	case len(f.fields) == 0 && f.vector == nil:
		s.fail("fields", "is missing: list the model's features in their order, or name an array in vector")
	case len(f.fields) > 0 && f.vector != nil:
		s.fail("vector", "cannot be combined with fields")
	}
	return f
}

func (f features) expects() []expected { return append(expectAll(f.fields...), expectAll(f.vector)...) }

// row appends a document's features.
func (f features) row(row []float64, d document) ([]float64, error) {
	for _, field := range f.fields {
		value, err := field.number(d)
		if err != nil {
			return row, err
		}
		row = append(row, value)
	}
	if f.vector == nil {
		return row, nil
	}
	found := f.vector.in(d)
	if found.IsArray() {
		for _, element := range found.Array() {
			value, ok := numberOf(element)
			if !ok {
				return row, f.vector.errNot("an array of numbers", found)
			}
			row = append(row, value)
		}
	}
	if len(row) == 0 {
		return row, f.vector.errNot("an array of numbers", found)
	}
	return row, nil
}

// The values of a model step's setting "missing", which says what may handle a missing feature.
const (
	// missingImpute is the default. It leaves out trees, because steps that were written for earlier
	// releases rely on the dead letter, and those releases load no model that imputes.
	missingImpute = "impute"
	missingAllow  = "allow"
	missingFail   = "fail"
)

// modelConfig adds the outputs of a stored ONNX model to each record.
type modelConfig struct {
	name string
	features
	missing string
}

func parseModel(s *settings) *modelConfig {
	s.require("model")
	c := &modelConfig{s.text("model", ""), parseFeatures(s), s.choice("missing", missingImpute, missingAllow, missingFail)}
	if !validName(c.name) {
		s.fail("model", "must be the name of an uploaded model, not %.80q", c.name)
	}
	return c
}

// checkFields returns an error unless the fields fit the model's inputs.
func (c *modelConfig) checkFields(m *onnx.Model) error {
	inputs, order := m.Inputs(), ""
	if len(inputs) > 1 {
		order = shorten(fmt.Sprintf("; its inputs are, in this order, %q", inputs))
	}
	if c.vector == nil && len(c.fields) != m.Features() {
		return fmt.Errorf("model %q takes %s, but the step lists %s%s", c.name,
			plural.Count(m.Features(), "feature"), plural.Count(len(c.fields), "field"), order)
	}
	if _, err := orderFields(c.fields, inputs); err != nil {
		return fmt.Errorf("model %q: %w%s", c.name, err, order)
	}
	return nil
}

// featuresFor returns the features in the order of the inputs of a model that checkFields has accepted.
func (c *modelConfig) featuresFor(m *onnx.Model) features {
	ordered := c.features
	ordered.fields, _ = orderFields(c.fields, m.Inputs())
	return ordered
}

func (c *modelConfig) start() (stage, stateful) { return &modelStage{modelConfig: c}, nil }

type modelStage struct {
	*modelConfig
	// ordered is featuresFor model, which is that of the latest batch, because a model can be replaced.
	model   *onnx.Model
	ordered features
	row     modelRow
	outputs []byte
}

func (m *modelStage) process(r *run, in, out []item) ([]item, error) {
	model := r.env.Models[m.name]
	if model != m.model {
		m.model, m.ordered = model, m.featuresFor(model)
	}
	for i := range in {
		if it := &in[i]; it.live() && it.Value != nil {
			if err := m.score(model, it); err != nil {
				r.fail(it, err)
				continue
			}
		}
		out = append(out, in[i])
	}
	return out, nil
}

func (m *modelStage) score(model *onnx.Model, it *item) error {
	d, err := it.object()
	if err != nil {
		return err
	}
	if err := m.row.read(m.ordered, d, model); err != nil {
		return err
	}
	if err := m.evaluate(model); err != nil {
		return err
	}
	it.setValue(d.with(m.into, m.outputs))
	return nil
}

// evaluate runs the model on the row, unless a missing value forbids it.
func (m *modelStage) evaluate(model *onnx.Model) (err error) {
	const useTrees = `%w: set missing = "allow" to let the model's trees handle missing values`
	incomplete, imputeOnly := len(m.row.missing) > 0, m.missing == missingImpute
	switch {
	case !incomplete:
	case imputeOnly && !model.Imputes() && model.Routes():
		return fmt.Errorf(useTrees, m.row.errMissing(m.ordered))
	case imputeOnly && !model.Imputes(), m.missing == missingFail:
		return m.row.errMissing(m.ordered)
	}
	m.outputs, err = model.Run(m.outputs[:0], m.row.numbers, m.row.strings...)
	switch {
	case incomplete && (errors.Is(err, onnx.ErrMissing) || errors.Is(err, onnx.ErrTreesLackMissing)):
		return m.row.errUnhandled(m.ordered, err)
	case err != nil:
		return fmt.Errorf("model %q: %w", m.name, err)
	case incomplete && imputeOnly && model.Routed():
		return fmt.Errorf(useTrees, m.row.errMissing(m.ordered))
	}
	return nil
}
