package steps

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/itchyny/gojq"
	"github.com/tidwall/gjson"

	"cairn/engine/base/limits"
)

// A survey has a byte for each expected field: the number of records without it, or fieldFound.
const (
	missesMax  = 254
	fieldFound = 255
)

// expected is a field that a step reads.
type expected struct {
	*field
	// guarded means that the step needs the field only in the records that it passes on, and
	// inResult that it reads the field from its results.
	guarded, inResult bool
}

func expectAll(fields ...*field) (list []expected) {
	for _, f := range fields {
		if f != nil {
			list = append(list, expected{field: f})
		}
	}
	return list
}

// Missing is a field that no record has had.
type Missing struct {
	// Step is a title such as "step 1 (window)", and Field a path such as ".a.b".
	Step  string `json:"Step"`
	Field string `json:"Field"`
	// Required is false for a jq expression, which may do without the field.
	Required bool `json:"Required"`
}

// Survey finds the fields that are never found, which are probably misspelled. The pipelines of all
// partitions share one. A field costs nothing once it has been found.
type Survey struct {
	definition  *Definition
	id          []byte           // identifies the list of fields
	fields      [][]expected     // by step
	misses      [][]byte         // by step and field
	comparisons *comparisonWatch // nil except in a preview or a search
}

// NewSurvey returns a survey that has seen no record.
func NewSurvey(d *Definition) *Survey {
	s, hash := &Survey{definition: d}, sha256.New()
	for _, step := range d.steps {
		s.fields = append(s.fields, step.expected)
		s.misses = append(s.misses, make([]byte, len(step.expected)))
		hash.Write(fmt.Appendf(nil, "%q", step.expected))
	}
	s.id = hash.Sum(nil)[:4]
	return s
}

// Save returns the survey's state.
func (s *Survey) Save() []byte {
	if s.comparisons != nil {
		return s.comparisons.save()
	}
	return slices.Concat(s.id, slices.Concat(s.misses...))
}

// Restore continues from a result of Save, unless that is about other fields, or from PreviewSurvey
// or SearchSurvey.
func (s *Survey) Restore(saved []byte) {
	switch rest, same := bytes.CutPrefix(saved, s.id); {
	case string(saved) == SearchSurvey:
		s.expectEveryField()
		fallthrough
	case string(saved) == PreviewSurvey:
		s.comparisons = watchComparisons(s.definition)
	case same:
		for _, misses := range s.misses {
			rest = rest[copy(misses, rest):]
		}
	}
}

// Missing returns the first fields that were never found in at least the given number of records.
func (s *Survey) Missing(records int) (list []Missing) {
	for i, step := range s.definition.steps {
		for j, n := range s.misses[i] {
			if n == fieldFound || int(n) < records || len(list) == limits.StepMissingFieldsMax {
				continue
			}
			if m := (Missing{step.title, s.fields[i][j].String(), step.typ != "jq"}); !slices.Contains(list, m) {
				list = append(list, m)
			}
		}
	}
	return list
}

// observe looks at the items that a step has taken and given.
func (s *Survey) observe(step int, in, out []item) {
	for i, n := range s.misses[step] {
		if n == fieldFound {
			continue
		}
		e, items := s.fields[step][i], in
		if e.inResult {
			items = out
		}
		misses, found := e.search(items)
		if e.guarded {
			misses = min(misses, countLive(out))
		}
		if s.misses[step][i] = byte(min(int(n)+misses, missesMax)); found {
			s.misses[step][i] = fieldFound
		}
	}
}

func (e expected) search(items []item) (misses int, found bool) {
	for i := range items {
		if it := &items[i]; it.live() && it.Value != nil {
			if d, err := it.json(); err == nil {
				if r := e.in(d); r.Type != gjson.Null || r.Exists() && d.original != nil {
					return 0, true
				}
				misses++
			}
		}
	}
	return misses, false
}

func countLive(items []item) (n int) {
	for i := range items {
		if items[i].live() {
			n++
		}
	}
	return n
}

// expectedBy returns the fields of its input that a jq expression compares, computes with or copies.
// It leaves out those whose absence the expression tests or handles, and syntax that it does not know.
func expectedBy(q *gojq.Query, as expected) []expected {
	if q == nil || len(q.FuncDefs)+len(q.Patterns) > 0 {
		return nil
	}
	switch q.Op {
	case gojq.OpPipe:
		list := expectedBy(q.Left, as)
		if as.guarded = true; keepsValue(q.Left) {
			list = append(list, expectedBy(q.Right, as)...)
		}
		return list
	case gojq.OpAnd, gojq.OpOr:
		return expectedByCondition(q.Left, as)
	case gojq.OpEq:
		if slices.Contains([]string{"null", "true", "false"}, q.Right.String()) || q.Left.String() == "null" {
			return nil
		}
		fallthrough
	case gojq.OpLt, gojq.OpLe, gojq.OpGt, gojq.OpGe, gojq.OpAdd, gojq.OpSub, gojq.OpMul, gojq.OpDiv, gojq.OpComma:
		return append(expectedBy(q.Left, as), expectedBy(q.Right, as)...)
	case gojq.OpAssign:
		return expectedBy(q.Right, as)
	}
	if condition := selected(q); condition != nil {
		return expectedByCondition(condition, as)
	}
	return expectedByTerm(q.Term, as)
}

// expectedByCondition skips conditions such as .error and (.error | not), which test for a field.
func expectedByCondition(q *gojq.Query, as expected) []expected {
	switch {
	case q.Term != nil && q.Term.Type == gojq.TermTypeQuery:
		return expectedByCondition(q.Term.Query, as)
	case q.Term != nil, q.Op == gojq.OpPipe:
		return nil
	}
	return expectedBy(q, as)
}

func expectedByTerm(t *gojq.Term, as expected) (list []expected) {
	path := func(text string) []expected {
		as.field, _ = parseField(text) // it has only identifiers
		return []expected{as}
	}
	switch {
	case t == nil:
	case t.Type == gojq.TermTypeIndex && pathOf(t) != nil:
		return path(t.String())
	case len(t.SuffixList) > 0:
	case t.Type == gojq.TermTypeQuery:
		return expectedBy(t.Query, as)
	case t.Type == gojq.TermTypeArray:
		return expectedBy(t.Array.Query, as)
	case t.Type == gojq.TermTypeIf:
		return expectedByCondition(t.If.Cond, as)
	case t.Type == gojq.TermTypeObject:
		for _, member := range t.Object.KeyVals {
			if member.Val == nil && member.Key != "" && member.Key[0] != '$' {
				list = append(list, path(member.Key)...)
			}
			list = append(list, expectedBy(member.Val, as)...)
		}
	}
	return list
}
