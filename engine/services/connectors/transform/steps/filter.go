package steps

import (
	"cmp"
	"strings"

	"github.com/itchyny/gojq"
	"github.com/tidwall/gjson"
)

// This file evaluates the most common expression, select with tests of fields and literals, on a
// value's text. That is several times faster than decoding the value and running gojq. Whatever it
// is unsure of, including every error, it leaves to gojq. FuzzFilter checks that the two agree.

type verdict int

const (
	unsure verdict = iota
	yes
	no
)

// condition decides whether a record passes. Functions that return one return nil for syntax that
// this file does not know.
type condition func(in subject) verdict

func (c condition) decide(d document, key []byte) verdict {
	if c == nil || d.original != nil {
		return unsure
	}
	return c(subject{d.text, d.plain, key})
}

func verdictOf(b bool) verdict {
	if b {
		return yes
	}
	return no
}

// filterOf compiles select(…), or several of them joined by pipes.
func filterOf(q *gojq.Query) condition {
	if q.Op == gojq.OpPipe && len(q.FuncDefs)+len(q.Patterns) == 0 {
		return either(filterOf(q.Left), yes, filterOf(q.Right))
	}
	if argument := selected(q); argument != nil {
		return conditionOf(argument)
	}
	return nil
}

// shortcutOf compiles a filter, or else the filter at the start of a pipe. It leaves the records that
// pass such a start to gojq.
func shortcutOf(q *gojq.Query) condition {
	if whole := filterOf(q); whole != nil || q.Op != gojq.OpPipe || len(q.FuncDefs)+len(q.Patterns) > 0 {
		return onObjects(whole)
	}
	return rejecting(shortcutOf(q.Left))
}

// onObjects is unsure where a filter passes another value than an object. A step encodes such a value
// again, and a search takes null and false for no match.
func onObjects(filter condition) condition {
	return either(filter, yes, func(in subject) verdict {
		if in.text[0] == '{' {
			return yes
		}
		return unsure
	})
}

// rejecting is unsure where c says yes.
func rejecting(c condition) condition {
	return either(c, yes, func(subject) verdict { return unsure })
}

// whereOf compiles the expression inside a selection.Condition. It says yes only if the result is true
// or the value itself, because any other result needs a note. If whole is set, this file knows all of
// the expression's syntax, which is therefore valid.
func whereOf(expr string) (c condition, whole bool) {
	q, err := gojq.Parse(expr)
	switch {
	case err != nil || (q.Term == nil && q.Left == nil) || len(q.Imports) > 0 || q.Meta != nil:
		return nil, false
	case filterOf(q) != nil:
		return onObjects(filterOf(q)), true
	case conditionOf(q) == nil:
		return shortcutOf(q), false
	}
	for q.Term != nil && q.Term.Type == gojq.TermTypeQuery {
		q = q.Term.Query
	}
	if value := operandOf(q); value != nil {
		return either(conditionOf(q), yes, func(in subject) verdict {
			if r, _ := value(in); r.Type == gjson.True {
				return yes
			}
			return unsure
		}), true
	}
	return conditionOf(q), true
}

// selected returns the argument of a query that is select(…), or nil.
func selected(q *gojq.Query) *gojq.Query {
	t := q.Term
	if t == nil || t.Type != gojq.TermTypeFunc || t.Func.Name != "select" || len(t.Func.Args) != 1 || len(t.SuffixList)+len(q.FuncDefs) > 0 {
		return nil
	}
	return t.Func.Args[0]
}

// either evaluates right only if left gives the verdict proceed.
func either(left condition, proceed verdict, right condition) condition {
	if left == nil || right == nil {
		return nil
	}
	return func(in subject) verdict {
		if v := left(in); v != proceed {
			return v
		}
		return right(in)
	}
}

func conditionOf(q *gojq.Query) condition {
	switch {
	case len(q.FuncDefs)+len(q.Patterns) > 0:
		return nil
	case q.Op == gojq.OpAnd:
		return either(conditionOf(q.Left), yes, conditionOf(q.Right))
	case q.Op == gojq.OpOr:
		return either(conditionOf(q.Left), no, conditionOf(q.Right))
	case q.Op == gojq.OpPipe:
		return pipedOf(q.Left, q.Right)
	case q.Term == nil:
		return comparisonOf(q)
	case q.Term.Type == gojq.TermTypeQuery && len(q.Term.SuffixList) == 0:
		return conditionOf(q.Term.Query)
	}
	value := operandOf(q)
	if value == nil {
		return nil
	}
	return func(in subject) verdict {
		if r, ok := value(in); ok {
			return verdictOf(r.Type != gjson.Null && r.Type != gjson.False)
		}
		return unsure
	}
}

// pipedOf compiles the functions not, startswith, endswith and contains, with their input.
func pipedOf(input, function *gojq.Query) condition {
	t := function.Term
	if t == nil || t.Type != gojq.TermTypeFunc || len(t.SuffixList)+len(function.FuncDefs) > 0 {
		return nil
	}
	if inner := conditionOf(input); inner != nil && t.Func.Name == "not" && len(t.Func.Args) == 0 {
		return func(in subject) verdict { return [...]verdict{unsure: unsure, yes: no, no: yes}[inner(in)] }
	}
	test := map[string]func(s, part string) bool{"startswith": strings.HasPrefix, "endswith": strings.HasSuffix, "contains": strings.Contains}[t.Func.Name]
	value := operandOf(input)
	if test == nil || value == nil || len(t.Func.Args) != 1 || t.Func.Args[0].Term == nil || len(t.Func.Args[0].FuncDefs) > 0 {
		return nil
	}
	part, ok := literalOf(t.Func.Args[0].Term)
	if !ok || part.Type != gjson.String {
		return nil
	}
	return func(in subject) verdict {
		if r, ok := value(in); ok && r.Type == gjson.String {
			return verdictOf(test(r.Str, part.Str))
		}
		return unsure
	}
}

func comparisonOf(q *gojq.Query) condition {
	// Whether the comparison holds if the left side is less, equal and greater.
	holds, known := map[gojq.Operator][3]bool{
		gojq.OpLt: {true, false, false}, gojq.OpLe: {true, true, false}, gojq.OpEq: {false, true, false},
		gojq.OpGt: {false, false, true}, gojq.OpGe: {false, true, true}, gojq.OpNe: {true, false, true},
	}[q.Op]
	if !known {
		return nil
	}
	left, right := operandOf(q.Left), operandOf(q.Right)
	if left == nil || right == nil {
		return nil
	}
	return func(in subject) verdict {
		a, okA := left(in)
		b, okB := right(in)
		if !okA || !okB || !scalar(a) || !scalar(b) {
			return unsure
		}
		if (a.Type == gjson.String && b.Type == gjson.Number) || (a.Type == gjson.Number && b.Type == gjson.String) {
			return unsure // an error, or a case for the comparisonWatch
		}
		rank := [...]int{gjson.Null: 0, gjson.False: 1, gjson.True: 2, gjson.Number: 3, gjson.String: 4}
		if !isEquality(q.Op) && (a.Type == gjson.Number) != (b.Type == gjson.Number) {
			if a.Type == gjson.Null || b.Type == gjson.Null {
				return no
			}
			return unsure // an error
		}
		return verdictOf(holds[1+cmp.Or(cmp.Compare(rank[a.Type], rank[b.Type]), cmp.Compare(a.Num, b.Num), strings.Compare(a.Str, b.Str))])
	}
}

// scalar reports whether a value is neither a container nor a number that gojq compares more exactly.
func scalar(r gjson.Result) bool { return r.Type != gjson.JSON && r.Num < 1<<53 && r.Num > -1<<53 }
