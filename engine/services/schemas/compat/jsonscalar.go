package compat

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
)

// typesOf returns the types that the values can have. Here "number" means one with a fraction.
func (c *jsonCheck) typesOf(all conjunction) []string {
	return slices.DeleteFunc([]string{"string", "integer", "number", "boolean", "object", "array", "null"}, func(typ string) bool {
		return all.has(func(s node) bool { return !c.allows(s, typ) })
	})
}

// allows reports whether a schema's own type, enum and const leave a value of the type.
func (c *jsonCheck) allows(s node, typ string) bool {
	if s.Types != nil {
		names := s.Types.ToStrings()
		if !slices.Contains(names, typ) && (typ != "integer" || !slices.Contains(names, "number")) {
			return false
		}
	}
	values, listed := c.valuesOf(s, typ)
	return !isFalse(s) && (!listed || len(values) > 0)
}

// valuesOf returns the values of a type that enum and const allow, as JSON, if there is either.
func (c *jsonCheck) valuesOf(s node, typ string) (texts []string, listed bool) {
	if s.Enum != nil {
		texts = c.encodeValues(s.Enum.Values, typ)
	}
	if s.Const != nil {
		texts = slices.DeleteFunc(c.encodeValues([]any{*s.Const}, typ), func(only string) bool { return s.Enum != nil && !slices.Contains(texts, only) })
	}
	return texts, s.Enum != nil || s.Const != nil
}

func (c *jsonCheck) encodeValues(values []any, typ string) (texts []string) {
	for _, value := range values {
		if c.spend(1) && typeOfValue(value) == typ {
			text, _ := json.Marshal(value) // it was parsed from JSON
			c.spend(len(text) / 32)
			texts = append(texts, string(text))
		}
	}
	return texts
}

func typeOfValue(value any) string {
	switch value := value.(type) {
	case nil:
		return "null"
	case bool:
		return "boolean"
	case string:
		return "string"
	case []any:
		return "array"
	case json.Number:
		if n, ok := new(big.Rat).SetString(string(value)); ok && n.IsInt() {
			return "integer"
		}
		return "number"
	}
	return "object"
}

func (c *jsonCheck) checkValues(r node, w conjunction, typ string) string {
	values, listed := c.valuesOf(r, typ)
	if !listed || typ == "null" {
		return ""
	}
	known := setOf(values)
	return w.implies(func(w node) string {
		written, listed := c.valuesOf(w, typ)
		if !listed {
			return stricter("enum or const")
		}
		if i := slices.IndexFunc(written, func(v string) bool { return !known[v] }); i >= 0 {
			return fmt.Sprintf("the reader lacks the value %.100s", written[i])
		}
		return ""
	})
}

func checkString(r node, w conjunction) string {
	if r.Pattern != nil && !w.has(func(w node) bool { return w.Pattern != nil && w.Pattern.String() == r.Pattern.String() }) {
		return "the reader adds or changes pattern"
	}
	return checkCounts(r, w, "Length", func(s node) (least, most *int) { return s.MinLength, s.MaxLength })
}

// checkCounts checks a pair of keywords such as minLength and maxLength.
func checkCounts(r node, w conjunction, suffix string, of func(node) (least, most *int)) string {
	switch least, most := of(r); {
	case least != nil && *least > 0 && !w.has(func(w node) bool { n, _ := of(w); return n != nil && *n >= *least }):
		return stricter("min" + suffix)
	case most != nil && !w.has(func(w node) bool { _, n := of(w); return n != nil && *n <= *most }):
		return stricter("max" + suffix)
	}
	return ""
}

func checkNumber(r node, w conjunction, typ string) string {
	divides := func(step *big.Rat) bool { return step != nil && new(big.Rat).Quo(step, r.MultipleOf).IsInt() }
	if r.MultipleOf != nil && r.MultipleOf.Sign() != 0 && (typ != "integer" || !divides(big.NewRat(1, 1))) &&
		!w.has(func(w node) bool { return divides(w.MultipleOf) }) {
		return stricter("multipleOf")
	}
	return cmp.Or(
		checkBound(r, w, "the minimum", 1, func(s node) (closed, open *big.Rat) { return s.Minimum, s.ExclusiveMinimum }),
		checkBound(r, w, "the maximum", -1, func(s node) (closed, open *big.Rat) { return s.Maximum, s.ExclusiveMaximum }),
	)
}

// checkBound checks one end of a range. The valid values lie in the direction of inward.
func checkBound(r node, w conjunction, name string, inward int, of func(node) (closed, open *big.Rat)) string {
	implied := func(bound *big.Rat, margin int) bool {
		return bound == nil || w.has(func(w node) bool {
			closed, open := of(w)
			return closed != nil && closed.Cmp(bound)*inward >= margin || open != nil && open.Cmp(bound)*inward >= 0
		})
	}
	if closed, open := of(r); !implied(closed, 0) || !implied(open, 1) {
		return stricter(name)
	}
	return ""
}
