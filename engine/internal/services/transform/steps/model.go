package steps

import (
	"fmt"

	"cairn/engine/limits"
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

// modelConfig adds the outputs of a stored ONNX model to each record.
type modelConfig struct {
	name string
	features
}

func parseModel(s *settings) *modelConfig {
	s.require("model")
	c := &modelConfig{s.text("model", ""), parseFeatures(s)}
	if !validName(c.name) {
		s.fail("model", "must be the name of an uploaded model, not %.80q", c.name)
	}
	return c
}

func (c *modelConfig) start() (stage, stateful) { return &modelStage{modelConfig: c}, nil }

type modelStage struct {
	*modelConfig
	values  []float64
	outputs []byte
}

func (m *modelStage) process(r *run, in, out []item) ([]item, error) {
	for i := range in {
		if it := &in[i]; it.live() && it.Value != nil {
			if err := m.score(r, it); err != nil {
				r.fail(it, err)
				continue
			}
		}
		out = append(out, in[i])
	}
	return out, nil
}

func (m *modelStage) score(r *run, it *item) error {
	d, err := it.object()
	if err != nil {
		return err
	}
	if m.values, err = m.row(m.values[:0], d); err != nil {
		return err
	}
	if m.outputs, err = r.env.Models[m.name].Run(m.outputs[:0], m.values); err != nil {
		return fmt.Errorf("model %q: %w", m.name, err)
	}
	it.setValue(d.with(m.into, m.outputs))
	return nil
}
