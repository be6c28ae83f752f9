package steps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"reflect"
	"slices"
	"strings"

	"cairn/engine/base/limits"
	"cairn/engine/format/selection"

	"github.com/itchyny/gojq"
)

// prelude replaces the functions that read the machine's clock and time zone, so that a record gives
// the same result on every node and after a restart.
const prelude = `def now: $time / 1000; def localtime: gmtime; def strflocaltime(f): strftime(f); .`

// matched is never modified.
var matched = slices.Clip([]byte(selection.Matched))

// jqConfig filters, maps and routes. Each result of expr is a record, and the other expressions run on
// that result.
type jqConfig struct {
	expr, key, topic, time, headers *gojq.Code // all but expr may be nil
	filter                          condition  // a faster equivalent of expr, or nil
	builder                         builder    // likewise, for the records that filter leaves open
	isCondition                     bool       // expr is a selection.Condition
	keys                            selection.Key
	onlyKeys                        bool // the step does not read the values
	times                           timeReader
	topics                          []string
	textIn, textOut                 bool
	readsHeaders                    bool
	changes                         parts
	expected                        []expected
	sources                         [5]string // of expr, key, topic, time and headers
}

func parseJQ(s *settings, outline bool) *jqConfig {
	expr, key, topic, time, headers := s.text("expr", ""), s.text("key", ""), s.text("topic", ""), s.text("time", ""), s.text("headers", "")
	c := &jqConfig{
		topics: s.list("topics", limits.StepTopicsMax),
		textIn: s.choice("input", "json", "text") == "text", textOut: s.choice("output", "json", "text") == "text",
		readsHeaders: strings.Contains(expr+key+topic+time+headers, "$headers"),
		sources:      [...]string{expr, key, topic, time, headers},
		times:        parseTimeReader(s, time != "", false),
	}
	onlyExpr := key+topic+time+headers == "" && !c.textIn && !c.textOut
	c.keys = selection.ParseKey(s.text("key_filter", ""))
	c.onlyKeys = onlyExpr && expr == "" && c.keys.IsSet()
	switch {
	case topic != "" && len(c.topics) == 0:
		s.fail("topics", "is missing: list every topic that the expression in topic can give")
	case topic == "" && len(c.topics) > 0:
		s.fail("topic", `is missing: give an expression such as 'if .temp > 80 then "alerts" else null end'`)
	case time == "" && c.times.hasUnit:
		s.fail("time", "is missing: time_unit applies to its result")
	case onlyExpr && !c.onlyKeys:
		s.require("expr")
	}
	for _, topic := range c.topics {
		if !validName(topic) {
			s.fail("topics", "has %.80q, which is not a valid topic name", topic)
		}
	}
	if outline {
		return c
	}
	var query *gojq.Query
	if c.expr, query = compile(s, "expr", cmp.Or(expr, ".")); query != nil && onlyExpr {
		c.filter, c.builder = shortcutOf(query), builderOf(query)
		if inner, ok := selection.ExpressionOf(expr); ok {
			c.filter, _ = whereOf(inner)
			c.isCondition = true
		}
	}
	if query == nil || c.textIn || c.textOut || !keepsValue(query) {
		c.changes |= valuePart
	}
	if !c.textIn {
		c.expected = expectedBy(query, expected{})
	}
	if c.key, query = compile(s, "key", key); c.key != nil {
		c.changes, c.expected = c.changes|keyPart, append(c.expected, expectedBy(query, expected{inResult: true})...)
	}
	if c.time, query = compile(s, "time", time); c.time != nil {
		// A record without its time gives no result, so only an unchanged input can show the field.
		if c.changes |= timePart; c.changes&valuePart == 0 {
			c.expected = append(c.expected, expectedBy(query, expected{guarded: expr != ""})...)
		}
	}
	c.topic, _ = compile(s, "topic", topic)
	c.headers, _ = compile(s, "headers", headers)
	return c
}

// keepsValue reports whether a query is a pipe of . and select(…).
func keepsValue(q *gojq.Query) bool {
	if q.Op == gojq.OpPipe {
		return len(q.FuncDefs)+len(q.Patterns) == 0 && keepsValue(q.Left) && keepsValue(q.Right)
	}
	return q.String() == "." || selected(q) != nil
}

// compile compiles a setting. gojq gives it no environment, files, modules or further inputs.
func compile(s *settings, name, text string) (*gojq.Code, *gojq.Query) {
	if text == "" {
		return nil, nil
	}
	query, err := gojq.Parse(text)
	if syntax := (*gojq.ParseError)(nil); errors.As(err, &syntax) {
		err = fmt.Errorf("%w, after %q", err, text[max(syntax.Offset-len(syntax.Token)-30, 0):max(syntax.Offset-len(syntax.Token), 0)])
	}
	if err != nil {
		s.fail(name, "is not valid jq: %v", err)
		return nil, nil
	}
	if len(query.Imports) > 0 || query.Term == nil && query.Left == nil {
		s.fail(name, "must be an expression, and cannot import modules")
		return nil, nil
	}
	code, err := compileQuery(text, nil)
	if err != nil {
		s.fail(name, "is not valid jq: %v", err)
		return nil, nil
	}
	return code, query
}

// variableNames are in the order of jqConfig.variables.
var variableNames = []string{"$value", "$key", "$headers", "$time", "$topic", "$partition", "$offset"}

// compileQuery compiles an expression whose syntax is valid. watch may be nil.
func compileQuery(text string, watch equalityWatcher) (*gojq.Code, error) {
	query, comparisons := withComparisonCalls(text, watch)
	definitions := orderedFunctions(text) + prelude
	if strings.Contains(text, "fromjson") || strings.Contains(text, "tonumber") {
		definitions = lenientParsers + definitions
	}
	whole, _ := gojq.Parse(definitions) // it is valid
	whole.Term = &gojq.Term{Type: gojq.TermTypeQuery, Query: query}
	return gojq.Compile(whole, comparisons, withOrdered(), withNonFinite(), gojq.WithVariables(variableNames))
}

func (c *jqConfig) start() (stage, stateful) { return c, nil }
func (c *jqConfig) routes() []string         { return c.topics }

func (c *jqConfig) expects() []expected {
	return c.expected[:min(len(c.expected), limits.StepFieldsMax)]
}

func (c *jqConfig) process(r *run, in, out []item) ([]item, error) {
	defer r.env.Evaluating(-1)
	c = r.env.Group.Survey.comparisons.watched(c)
	for i := range in {
		it, before := &in[i], len(out)
		if !it.live() {
			it.stale |= c.changes
			out = append(out, *it)
			continue
		}
		var err error
		r.env.Evaluating(it.Offset)
		if out, err = c.apply(r, it, out); err != nil {
			if r.ctx.Err() != nil {
				return nil, r.ctx.Err()
			}
			clear(out[before:])
			out = out[:before] // all of a record's results, or none
			r.fail(it, err)
		} else if len(out) == before {
			out = append(out, *it)
			out[before].filtered, out[before].stale = true, c.changes
			r.result.Counts.Filtered++
		} else if len(out) > before+1 {
			split(out[before:])
		}
	}
	return out, nil
}

// split makes each of a record's results the content of its own dead letter.
func split(results []item) {
	parts := make([]Record, len(results))
	for i := range results {
		parts[i] = results[i].Record
		results[i].part = &parts[i]
	}
}

// apply appends the results of one record.
func (c *jqConfig) apply(r *run, it *item, out []item) ([]item, error) {
	if !c.keys.Match(it.Key) {
		return out, nil
	} else if c.onlyKeys {
		return append(out, *it), nil
	}
	var input any
	if c.textIn {
		input = textOrNull(it.Value)
	} else {
		d, err := it.json()
		if err != nil {
			return out, err
		}
		switch c.filter.decide(d, it.Key) {
		case yes:
			out = append(out, *it)
			if c.isCondition {
				out[len(out)-1].setValue(matched)
			}
			return out, nil
		case no:
			return out, nil
		}
		if value := c.builder.build(d, it.Key); value != nil {
			out = append(out, *it)
			out[len(out)-1].setValue(value)
			return out, nil
		}
		if input = d.decode(); d.original != nil {
			it.Value = []byte(d.text) // a value that is passed on must be JSON
		}
	}
	variables := c.variables(r.env, it, input)
	results, count, bytes := c.expr.RunWithContext(r.ctx, input, variables...), 0, 0
	for {
		value, ok, err := next(results)
		if !ok {
			return out, err
		}
		result, err := c.record(r.ctx, *it, input, value, variables)
		if err != nil {
			return out, err
		}
		count, bytes = count+1, bytes+len(result.Key)+len(result.Value)
		for _, h := range result.Headers {
			bytes += len(h.Key) + len(h.Value)
		}
		if count > limits.StepResultsMax || bytes > limits.StepResultBytesMax {
			return out, fmt.Errorf("the record gives more than %d results or %d MiB", limits.StepResultsMax, limits.StepResultBytesMax>>20)
		}
		out = append(out, result)
	}
}

// next returns the next result. halt ends the results without an error.
func next(results gojq.Iter) (value any, ok bool, err error) {
	value, ok = results.Next()
	if err, failed := value.(error); failed {
		if halt := (*gojq.HaltError)(nil); errors.As(err, &halt) && halt.ExitCode() == 0 {
			return nil, false, nil
		}
		return nil, false, err
	}
	return value, ok, nil
}

func (c *jqConfig) variables(env *Env, it *item, input any) []any {
	var headers map[string]any
	if c.readsHeaders {
		headers = make(map[string]any, len(it.Headers))
		for _, h := range it.Headers {
			headers[h.Key] = textOrNull(h.Value)
		}
	}
	return []any{input, textOrNull(it.Key), headers, integer(it.Time), env.Topic, int(env.Partition), integer(it.Offset)}
}

func textOrNull(b []byte) any {
	if b == nil {
		return nil
	}
	return string(b)
}

func integer(n int64) any {
	if int64(int(n)) == n {
		return int(n)
	}
	return big.NewInt(n) // on 32-bit machines
}

// bytesOf is the inverse of textOrNull. Other values than strings and null become JSON.
func bytesOf(value any) []byte {
	switch value := value.(type) {
	case nil:
		return nil
	case string:
		return append([]byte{}, value...)
	}
	return encode(value)
}

// record makes an output record from the input record and one result.
func (c *jqConfig) record(ctx context.Context, it item, input, value any, variables []any) (item, error) {
	switch {
	case value == nil && it.Value == nil, sameObject(input, value): // keeps a tombstone, and the order of keys
	case c.textOut && value != nil:
		it.setValue(bytesOf(value))
	default:
		it.setValue(encode(value))
	}
	for _, part := range [...]struct {
		name string
		code *gojq.Code
		set  func(*jqConfig, *item, any) error
	}{{"key", c.key, (*jqConfig).setKey}, {"topic", c.topic, (*jqConfig).setTopic}, {"time", c.time, (*jqConfig).setTime}, {"headers", c.headers, (*jqConfig).setHeaders}} {
		if part.code == nil {
			continue
		}
		result, _, err := next(part.code.RunWithContext(ctx, value, variables...))
		if err == nil {
			err = part.set(c, &it, result)
		}
		if err != nil {
			return it, fmt.Errorf("%s: %w", part.name, err)
		}
	}
	return it, nil
}

// sameObject reports whether an expression has passed its input object on. gojq copies what it changes.
func sameObject(input, result any) bool {
	a, ok := input.(map[string]any)
	b, _ := result.(map[string]any)
	return ok && reflect.ValueOf(a).Pointer() == reflect.ValueOf(b).Pointer()
}

func (*jqConfig) setKey(it *item, value any) error {
	it.Key = bytesOf(value)
	return nil
}

func (c *jqConfig) setTopic(it *item, value any) error {
	if value == nil {
		return nil
	}
	if topic, _ := value.(string); slices.Contains(c.topics, topic) {
		it.Topic, it.routed = topic, true
		return nil
	}
	return fmt.Errorf("%s is not listed in topics", gojq.Preview(value))
}

func (c *jqConfig) setTime(it *item, value any) error {
	t, err := c.times.readResult(value, it.Time)
	if err != nil {
		return err
	}
	it.Time, it.windowed = t, false
	return nil
}

func (*jqConfig) setHeaders(it *item, value any) error {
	object, ok := value.(map[string]any)
	if !ok && value != nil {
		return fmt.Errorf("%s is not an object", gojq.Preview(value))
	}
	it.Headers = nil
	for _, name := range slices.Sorted(maps.Keys(object)) {
		it.Headers = append(it.Headers, Header{name, bytesOf(object[name])})
	}
	return nil
}
