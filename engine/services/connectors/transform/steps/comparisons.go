package steps

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/itchyny/gojq"
	"github.com/tidwall/gjson"
)

// jq orders every string after every number, so .temperature > 30 is true for "21.5". To find such
// comparisons, a preview runs copies of the expressions in which each comparison is a call that
// looks at its operands. A running transform keeps the original code.

// PreviewSurvey is the state from which a preview restores its survey. The survey then also watches
// comparisons, and its saved state is for Mismatches.
const PreviewSurvey = "preview"

const (
	mismatchesMax = 8
	// compareFunction is not valid in jq's syntax, so an expression can neither call nor redefine it.
	compareFunction = "_%compare"
)

// Mismatch is the first case in which a comparison had a string and a number as its operands.
type Mismatch struct {
	// Step is a title such as "step 1 (jq)".
	Step string `json:"Step"`
	// Expression is the comparison, and Corrected the same with a number in place of the string.
	Expression string `json:"Expression"`
	Corrected  string `json:"Corrected"`
	// Text and Number are the operands, as JSON. Long ones are shortened.
	Text   string `json:"Text"`
	Number string `json:"Number"`
	// Ordered is false for == and !=.
	Ordered bool `json:"Ordered"`
}

func (m Mismatch) String() string {
	rule := "a string never equals a number"
	if m.Ordered {
		rule = "every string is greater than every number"
	}
	return fmt.Sprintf("%s compares the string %s with the number %s in `%s`, and in jq %s; write `%s`",
		m.Step, m.Text, m.Number, m.Expression, rule, m.Corrected)
}

// Mismatches returns what the survey of a preview has found, given the result of its Save.
func Mismatches(saved []byte) (list []Mismatch) {
	_ = json.Unmarshal(saved, &list) // a preview that has ended early has no state
	return list
}

// comparisonWatch collects the mismatches of a definition's jq steps.
type comparisonWatch struct {
	copies map[*jqConfig]*jqConfig
	found  []Mismatch
}

func watchComparisons(d *Definition) *comparisonWatch {
	w := &comparisonWatch{copies: map[*jqConfig]*jqConfig{}}
	for _, s := range d.steps {
		if original, ok := s.config.(*jqConfig); ok {
			c := *original
			for i, code := range [...]**gojq.Code{&c.expr, &c.key, &c.topic, &c.time, &c.headers} {
				if watched := w.compile(s.title, c.sources[i]); watched != nil {
					*code = watched
				}
			}
			c.filter = alsoRunning(c.filter, c.expr)
			w.copies[original] = &c
		}
	}
	return w
}

// watched returns the config that runs in place of c. w may be nil.
func (w *comparisonWatch) watched(c *jqConfig) *jqConfig {
	if w == nil {
		return c
	}
	return w.copies[c]
}

func (w *comparisonWatch) save() []byte {
	saved, _ := json.Marshal(w.found) // strings always encode
	return saved
}

// alsoRunning returns a filter that runs the expression too when it decides without it. The filter
// still decides, so that a record takes the same path as in a running transform.
func alsoRunning(filter condition, expr *gojq.Code) condition {
	if filter == nil {
		return nil
	}
	return func(text string) verdict {
		v := filter(text)
		if v != unsure { // such an expression reads no variable
			expr.Run(decodePlain(gjson.Parse(text)), make([]any, len(variableNames))...).Next()
		}
		return v
	}
}

// compile returns the watched code of a valid expression, or nil if it has no comparison.
func (w *comparisonWatch) compile(step, text string) *gojq.Code {
	query, _ := gojq.Parse(text)
	calls := comparisonsIn(reflect.ValueOf(query), nil)
	if len(calls) == 0 {
		return nil
	}
	unchanged, _ := gojq.Parse(text)
	written, reported := comparisonsIn(reflect.ValueOf(unchanged), nil), make([]bool, len(calls))
	for i, q := range calls {
		number := &gojq.Query{Term: &gojq.Term{Type: gojq.TermTypeNumber, Number: strconv.Itoa(i)}}
		call := &gojq.Func{Name: compareFunction, Args: []*gojq.Query{q.Left, q.Right, number}}
		*q = gojq.Query{FuncDefs: q.FuncDefs, Term: &gojq.Term{Type: gojq.TermTypeFunc, Func: call}}
	}
	// gojq evaluates the arguments of a function in the same order as the operands of an operator.
	code, _ := compileQuery(query, text, gojq.WithFunction(compareFunction, 3, 3, func(_ any, args []any) any {
		number, _ := gojq.ToFloat64(args[2])
		i := int(number)
		if !reported[i] && len(w.found) < mismatchesMax {
			if m, ok := mismatchOf(written[i], args[0], args[1]); ok {
				m.Step, reported[i] = step, true
				w.found = append(w.found, m)
			}
		}
		result, _ := holds(written[i].Op, gojq.Compare(args[0], args[1]))
		return result
	}))
	return code
}

// holds returns the result of an operator for the result of gojq.Compare.
func holds(op gojq.Operator, order int) (result, isComparison bool) {
	switch op {
	case gojq.OpLt:
		return order < 0, true
	case gojq.OpLe:
		return order <= 0, true
	case gojq.OpGt:
		return order > 0, true
	case gojq.OpGe:
		return order >= 0, true
	case gojq.OpEq:
		return order == 0, true
	case gojq.OpNe:
		return order != 0, true
	}
	return false, false
}

// comparisonsIn appends the comparisons in a part of a syntax tree. gojq has no visitor, and reflection
// also covers the syntax that its later versions add.
func comparisonsIn(v reflect.Value, list []*gojq.Query) []*gojq.Query {
	switch v.Kind() {
	case reflect.Pointer:
		if q, ok := reflect.TypeAssert[*gojq.Query](v); ok && q != nil {
			if _, isComparison := holds(q.Op, 0); isComparison {
				list = append(list, q)
			}
		}
		return comparisonsIn(v.Elem(), list)
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Field(i); field.CanInterface() {
				list = comparisonsIn(field, list)
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			list = comparisonsIn(v.Index(i), list)
		}
	}
	return list
}

// mismatchOf describes a comparison if one operand is a string and the other a number. A test for
// equality counts only if the string spells that number, since fields such as a status often mix types.
func mismatchOf(q *gojq.Query, left, right any) (m Mismatch, ok bool) {
	corrected := gojq.Query{Left: q.Left, Op: q.Op, Right: q.Right}
	operand := &corrected.Left
	if _, isText := left.(string); !isText {
		left, right, operand = right, left, &corrected.Right
	}
	text, isText := left.(string)
	number, isNumber := gojq.ToFloat64(right)
	if !isText || !isNumber {
		return m, false
	}
	spelled, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if m.Ordered = q.Op != gojq.OpEq && q.Op != gojq.OpNe; !m.Ordered && (err != nil || spelled != number) {
		return m, false
	}
	m.Text, m.Number, m.Expression = gojq.Preview(left), gojq.Preview(right), shorten(corrected.String())
	converted := "(" + (*operand).String() + " | tonumber)"
	if (*operand).String() == strconv.Quote(text) && gjson.Valid(text) && err == nil {
		converted = text // a number in quotes
	}
	*operand = &gojq.Query{Term: &gojq.Term{Type: gojq.TermTypeFunc, Func: &gojq.Func{Name: converted}}} // prints as its name
	m.Corrected = shorten(corrected.String())
	return m, true
}
