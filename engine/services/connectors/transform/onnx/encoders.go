package onnx

import (
	"fmt"
	"math"
	"slices"
)

// categories finds the position of a value in an encoder's list. Of duplicates, the last one counts.
type categories map[float64]int

// categories reads the list of strings or of numbers that fits the node's input.
func (n *node) categories(strings string, numbers []float64) (c categories, count int) {
	keys := numbers
	if n.input(0).kind == text {
		keys = n.strings(strings)
	}
	if len(keys) == 0 {
		refuse("it has no categories of its input's type")
	}
	n.reserve(4 * len(keys))
	c = make(categories, len(keys))
	for i, key := range keys {
		c[key] = i
	}
	return c, len(keys)
}

// position returns the position of a string among the categories of a node, or -1.
func (n *node) position(c categories, category string) int {
	if id, known := n.model.strings.ids[category]; known && n.input(0).kind == text {
		if at, ok := c[float64(id)]; ok {
			return at
		}
	}
	return -1
}

// nanCategory is the name that skl2onnx gives to the category of missing strings.
const nanCategory = "nan"

// oneHotEncoder gives a missing string the category "nan" or "". It never treats a missing value as an
// unknown category, whose zeros would hide it.
func oneHotEncoder(n *node) {
	x, m, ignoresUnknown := n.input(0), n.model, n.integer("zeros", 1) != 0
	c, count := n.categories("cats_strings", n.integers("cats_int64s"))
	missing := n.position(c, nanCategory)
	if missing < 0 {
		missing = n.position(c, "")
	}
	y := n.result(float, slices.Concat(x.shape, []int{count})...)
	n.emit(y, int64(len(x.data)), func() {
		clear(y.data)
		for i, v := range x.data {
			at, known := c[math.Trunc(v)]
			if math.IsNaN(v) {
				at, known = missing, missing >= 0
			}
			switch {
			case known:
				y.data[i*count+at] = 1
			case math.IsNaN(v):
				m.failure = ErrMissing
				return
			case !ignoresUnknown:
				m.failure = fmt.Errorf("the category %s is unknown: train the encoder with it, or with handle_unknown='ignore'",
					m.appendElement(nil, x.kind, v))
				return
			}
		}
	})
}

// encodedValues returns the results of a LabelEncoder, and its result for an unknown key.
func (n *node) encodedValues() (k kind, values []float64, otherwise float64) {
	if values = n.integers("values_int64s"); len(values) > 0 {
		return int64s, values, float64(n.integer("default_int64", -1))
	}
	if values = n.strings("values_strings"); len(values) > 0 {
		fallback := n.text("default_string", "_Unused")
		return text, values, n.intern(fallback[:min(len(fallback), labelBytesMax)])
	}
	return float, n.floats("values_floats"), n.float("default_float", 0)
}

func labelEncoder(n *node) {
	x, m := n.input(0), n.model
	c, count := n.categories("keys_strings", append(n.integers("keys_int64s"), n.floats("keys_floats")...))
	k, values, otherwise := n.encodedValues()
	if len(values) != count {
		refuse("it has %d values for %d keys", len(values), count)
	}
	y := n.result(k, x.shape...)
	missing, handled := math.NaN(), true
	switch nan, empty := n.position(c, nanCategory), n.position(c, ""); {
	case x.kind == text && k == int64s && count == 1 && values[0] == 1 && otherwise == 0:
		y.tested = x
	case nan >= 0 && k != text:
		// An OrdinalEncoder gives NaN, unless it has an encoded_missing_value, which is no category's code.
		if code := values[nan]; code < 0 || code >= float64(count) {
			missing = code
		}
	case empty >= 0:
		missing = values[empty]
	default:
		handled = math.IsNaN(otherwise)
	}
	n.emit(y, 0, func() {
		for i, v := range x.data {
			switch at, known := c[v]; {
			case known:
				y.data[i] = values[at]
			case math.IsNaN(v) && m.incomplete:
				if y.data[i] = missing; !handled {
					m.failure = ErrMissing
				}
			default:
				// With unknown_value=nan, an OrdinalEncoder turns an unknown string into a missing value.
				y.data[i], m.incomplete = otherwise, m.incomplete || x.kind == text && math.IsNaN(otherwise)
			}
		}
	})
}
