package steps

import (
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/itchyny/gojq"
	"github.com/tidwall/gjson"
)

// This file reads values from a record's text for the shortcuts of filter.go, and builds objects of them.

// subject is a record whose value is a document without non-finite numbers.
type subject struct {
	text  string
	plain bool // as in document
	key   []byte
}

// operand returns a value, or false if it is unsure. Functions that return one return nil for syntax
// that this file does not know.
type operand func(in subject) (gjson.Result, bool)

func operandOf(q *gojq.Query) operand {
	t := q.Term
	switch {
	case t == nil || len(q.FuncDefs) > 0:
		return nil
	case t.Type == gojq.TermTypeIndex:
		return pathOf(t)
	case t.Type == gojq.TermTypeFunc && t.Func.Name == "$key" && len(t.SuffixList) == 0:
		return keyOperand
	}
	if r, ok := literalOf(t); ok {
		return func(subject) (gjson.Result, bool) { return r, true }
	}
	return nil
}

func keyOperand(in subject) (gjson.Result, bool) {
	if in.key == nil {
		return gjson.Result{}, true
	}
	return gjson.Result{Type: gjson.String, Str: string(in.key)}, true
}

func literalOf(t *gojq.Term) (r gjson.Result, ok bool) {
	switch t.Type {
	case gojq.TermTypeNull:
		ok = true
	case gojq.TermTypeTrue:
		r.Type, ok = gjson.True, true
	case gojq.TermTypeFalse:
		r.Type, ok = gjson.False, true
	case gojq.TermTypeString:
		r.Type, r.Str, ok = gjson.String, t.Str.Str, t.Str.Queries == nil
	case gojq.TermTypeNumber:
		n, err := strconv.ParseFloat(t.Number, 64)
		r.Type, r.Num, ok = gjson.Number, n, err == nil || math.IsInf(n, 0)
	case gojq.TermTypeUnary:
		r, ok = literalOf(t.Unary.Term)
		r.Num, ok = -r.Num, ok && r.Type == gjson.Number && t.Unary.Op == gojq.OpSub
	}
	return r, ok && len(t.SuffixList) == 0
}

// pathOf compiles .a.b.c, whose names are identifiers and so mean nothing else to gjson.
func pathOf(t *gojq.Term) operand {
	var names []string
	for _, suffix := range append([]*gojq.Suffix{{Index: t.Index}}, t.SuffixList...) {
		if suffix.Index == nil || suffix.Index.Name == "" {
			return nil
		}
		names = append(names, suffix.Index.Name)
	}
	return pathOperand(names...)
}

func pathOperand(names ...string) operand {
	return func(in subject) (r gjson.Result, ok bool) {
		text := in.text
		for _, name := range names {
			if text[0] != '{' {
				return r, false
			}
			if r = member(text, name, in.plain); r.Type == gjson.Null {
				break
			}
			text = r.Raw
		}
		if r.Type == gjson.String && !in.plain {
			var decoded string
			_ = json.Unmarshal([]byte(r.Raw), &decoded) // gjson keeps invalid UTF-8, and garbles lone surrogates
			r.Str = decoded
		}
		return r, true
	}
}

// member returns the value of a name in an object. Of duplicate names, gjson takes the first and jq the
// last. Only an escape can hide a duplicate from a search of the text.
func member(object, name string, plain bool) (last gjson.Result) {
	if plain && strings.Count(object, name) <= 1 {
		return gjson.Get(object, name)
	}
	gjson.Parse(object).ForEach(func(key, value gjson.Result) bool {
		if key.Str == name {
			last = value
		}
		return true
	})
	return last
}

// builder returns the JSON of an expression's only result, or nil if it is unsure.
type builder func(in subject) []byte

func (b builder) build(d document, key []byte) []byte {
	if b == nil || d.original != nil {
		return nil
	}
	return b(subject{d.text, d.plain, key})
}

// builderOf compiles an object of operands such as {a, b: .c.d}, after any filters that pass the record.
func builderOf(q *gojq.Query) builder {
	switch {
	case len(q.FuncDefs)+len(q.Patterns) > 0:
		return nil
	case q.Op == gojq.OpPipe:
		filter, rest := filterOf(q.Left), builderOf(q.Right)
		if filter == nil || rest == nil {
			return nil
		}
		return func(in subject) []byte {
			if filter(in) != yes {
				return nil
			}
			return rest(in)
		}
	case q.Term == nil || q.Term.Type != gojq.TermTypeObject || len(q.Term.SuffixList) > 0:
		return nil
	}
	members := map[string]operand{}
	for _, m := range q.Term.Object.KeyVals {
		value := pathOperand(m.Key)
		if m.Val != nil {
			value = operandOf(m.Val)
		}
		if m.Key == "" || m.Key[0] == '$' || value == nil || members[m.Key] != nil {
			return nil
		}
		members[m.Key] = value
	}
	return objectBuilder(members)
}

// objectBuilder writes the members as gojq does: sorted by their names, which are identifiers.
func objectBuilder(members map[string]operand) builder {
	names := slices.Sorted(maps.Keys(members))
	values := make([]operand, len(names))
	for i, name := range names {
		values[i] = members[name]
	}
	return func(in subject) []byte {
		out := append(make([]byte, 0, 32*len(names)), '{')
		for i, name := range names {
			r, ok := values[i](in)
			if !ok || (r.Type == gjson.Number && r.Raw == "") { // gojq normalizes a literal
				return nil
			}
			if i > 0 {
				out = append(out, ',')
			}
			out = appendValue(append(append(append(out, '"'), name...), `":`...), r, in.plain)
			if len(out) > shortcutBytesMax { // the limits on results apply
				return nil
			}
		}
		return append(out, '}')
	}
}

// appendValue appends a value as gojq encodes it.
func appendValue(out []byte, r gjson.Result, plain bool) []byte {
	switch {
	case r.Type == gjson.Number, r.Type == gjson.String && r.Raw != "" && plain && !strings.Contains(r.Raw, "\x7f"):
		return append(out, r.Raw...)
	case r.Type == gjson.JSON:
		return append(out, encode(document{text: r.Raw, plain: plain}.decode())...)
	}
	return append(out, encode(r.Value())...)
}
