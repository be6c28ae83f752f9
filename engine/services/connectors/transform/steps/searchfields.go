package steps

import (
	"slices"
	"strings"

	"github.com/itchyny/gojq"

	"cairn/engine/base/limits"
)

// SearchSurvey is like PreviewSurvey, but also expects the fields that a jq expression only tests for.
// A transform may wait for a rare field, whereas a search for an absent one needs an explanation.
const SearchSurvey = "search"

func (s *Survey) expectEveryField() {
	for i, step := range s.definition.steps {
		if c, ok := step.config.(*jqConfig); ok {
			query, _ := gojq.Parse(c.sources[0]) // it has been compiled
			fields := expectAll(fieldsRead(query)...)
			s.fields[i] = fields[:min(len(fields), limits.StepFieldsMax)]
			s.misses[i] = make([]byte, len(s.fields[i]))
		}
	}
}

// fieldsRead returns the fields of their input that queries read. It leaves out syntax that it does
// not know, and the fields of intermediate results. An element may be nil.
func fieldsRead(queries ...*gojq.Query) (list []*field) {
	for _, q := range queries {
		switch {
		case q == nil || len(q.FuncDefs) > 0:
		case q.Term != nil:
			list = append(list, fieldsOfTerm(q.Term)...)
		case q.Op == gojq.OpAssign:
			list = append(list, fieldsRead(q.Right)...)
		case q.Op == gojq.OpModify, q.Op == gojq.OpPipe && len(q.Patterns) == 0 && !keepsValue(q.Left):
			list = append(list, fieldsRead(q.Left)...)
		default:
			list = append(list, fieldsRead(q.Left, q.Right)...)
		}
	}
	return list
}

func fieldsOfTerm(t *gojq.Term) []*field {
	switch t.Type {
	case gojq.TermTypeIndex:
		return []*field{leadingField(append([]*gojq.Suffix{{Index: t.Index}}, t.SuffixList...))}
	case gojq.TermTypeQuery:
		return fieldsRead(t.Query)
	case gojq.TermTypeArray:
		return fieldsRead(t.Array.Query)
	case gojq.TermTypeUnary:
		return fieldsOfTerm(t.Unary.Term)
	case gojq.TermTypeTry:
		return fieldsRead(t.Try.Body)
	case gojq.TermTypeIf:
		return fieldsRead(t.If.Cond, t.If.Then, t.If.Else)
	case gojq.TermTypeFunc:
		// These functions give their own input to their first argument.
		arity := map[string]int{"select": 1, "first": 1, "isempty": 1, "any": 2, "all": 2, "IN": 2}
		if n, ok := arity[t.Func.Name]; ok && n == len(t.Func.Args) {
			return fieldsRead(t.Func.Args[0])
		}
	}
	return nil
}

var keyEscaper = strings.NewReplacer(`\`, `\\`, `.`, `\.`)

// leadingField returns the field that the constant keys at the start of a path name, or nil.
func leadingField(path []*gojq.Suffix) *field {
	text := ""
	for _, suffix := range slices.DeleteFunc(path, func(s *gojq.Suffix) bool { return s.Optional }) {
		key := constantKey(suffix.Index)
		if key == "" || key != strings.TrimSpace(key) { // parseField would trim it
			break
		}
		text += "." + keyEscaper.Replace(key)
	}
	if f, ok := parseField(text); ok && text != "" {
		return f
	}
	return nil
}

// constantKey returns the key of .a, ."a" or .["a"], and "" for any other index.
func constantKey(i *gojq.Index) string {
	switch {
	case i == nil || i.IsSlice:
		return ""
	case i.Str != nil:
		return i.Str.Str
	case i.Start != nil && i.Start.Term != nil && i.Start.Term.Type == gojq.TermTypeString && len(i.Start.Term.SuffixList) == 0:
		return i.Start.Term.Str.Str
	}
	return i.Name
}
