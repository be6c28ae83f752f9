package steps

import (
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"cairn/engine/format/selection"
)

func TestJQ(t *testing.T) {
	t.Setenv("SECRET", "x")
	for _, c := range [][]string{
		{`select(.a > 1)`, `{"b":1.0, "a":2}`, `{"b":1.0, "a":2}`},
		{`select(.a + 1 > 1)`, `{"b":1.0, "a":2}`, `{"b":1.0, "a":2}`},
		{`select(.a > 2)`, `{"a":2}`},
		{`.a += 1`, `{"a":9007199254740992,"b":123456789012345678901234567890}`, `{"a":9007199254740993,"b":123456789012345678901234567890}`},
		{`select(.a == 9007199254740993)`, `{"a":9007199254740992}`},
		{`.[]`, "\ufeff [1,\"\\u00e9\"]\r\n", `1`, `"é"`},
		{`.missing`, `{}`, `null`},
		{`[$key, $time, $topic, $partition, $offset, $headers, now]`, `0`, `["k",1773475200500,"in",3,7,{"h":"v","n":null},1773475200.5]`},
		{`now | localtime | mktime | strflocaltime("%H")`, `0`, `"08"`},
		{`[env, $ENV]`, `0`, `[{},{}]`},
		{`1, halt, 2`, `0`, `1`},
		{`1, error("no")`, `0`, `step 1 (jq): error: no`},
		{`.a`, `{"a":`, `step 1 (jq): the value is not JSON: unexpected end of JSON input`},
		{`.a`, ``, `step 1 (jq): the value is not JSON: unexpected end of JSON input`},
		{`.`, strings.Repeat("[", 1<<20), `step 1 (jq): the value is not JSON: exceeded max depth`},
		{`repeat(1)`, `0`, `step 1 (jq): the record gives more than 1000 results or 4 MiB`},
		{`"x" * 5000000`, `0`, `step 1 (jq): the record gives more than 1000 results or 4 MiB`},
	} {
		r := record("k", 1773475200500, c[1])
		r.Offset, r.Headers = 7, []Header{{"h", []byte("v")}, {"n", nil}}
		expect(t, process(start(t, JQ(c[0]), Env{Topic: "in", Partition: 3}), r), c[2:]...)
	}
	expect(t, process(start(t, JQ("., 1"), Env{}), Record{}), "tombstone", "1")
	expect(t, process(start(t, file(`type = "jq"; input = "text"; output = "text"; expr = 'split(",")[1]'`), Env{}), record("", 0, "a,b")), "b")
}

func TestJQSetsKeyTimeHeadersAndTopic(t *testing.T) {
	p := start(t, file(`type = "jq"; expr = '.list[]'; key = '$value.id'; time = '.t'; headers = '$headers + {n: .n}'; topic = '.to'; topics = ["hot"]`,
		`type = "jq"; expr = '.n'`), Env{})
	in := record("old", 1, `{"id":"a","list":[{"n":1,"t":5,"to":"hot"},{"n":2,"t":"1970-01-01 00:00:01"}]}`)
	in.Headers = []Header{{"h", []byte("v")}}
	r, err := p.Process(context.Background(), []Record{in, record("", 0, `{"list":[{"t":1},{"t":1,"to":"cold"}]}`), record("", 0, `{"list":[{}]}`)})
	expect(t, show(r, err), `hot: {"n":1,"t":5,"to":"hot"}`, `2`, `step 1 (jq): topic: "cold" is not listed in topics`,
		`step 1 (jq): time: null is neither milliseconds since 1970 nor a time such as 2026-03-14T08:00:00Z`)
	want := Record{Key: []byte("a"), Value: []byte("2"), Time: 1000, Headers: []Header{{"h", []byte("v")}, {"n", []byte("2")}}}
	if !reflect.DeepEqual(r.Records[1], want) {
		t.Errorf("got %+v, want %+v", r.Records[1], want)
	}
}

func TestContextEndsALoop(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	go cancel()
	expect(t, show(start(t, JQ("last(repeat(1))"), Env{}).Process(ctx, []Record{record("", 0, "0")})), "failed: step 1 (jq): context canceled")
}

// checkFilter compares the fast filter with gojq, to which the parentheses force the expression.
func checkFilter(t fataler, expr, value string) {
	fast, slow := start(t, JQ(expr), Env{}), start(t, JQ("("+expr+")"), Env{})
	hasShortcut := func(p *Pipeline) bool {
		c := p.stages[0].(*jqConfig)
		return c.filter != nil || c.builder != nil
	}
	if !hasShortcut(fast) || hasShortcut(slow) {
		t.Fatalf("%s does not take both paths", expr)
	}
	in := []Record{record("a", 0, value)}
	a, _ := fast.Process(context.Background(), in)
	b, _ := slow.Process(context.Background(), in)
	sameValues := slices.EqualFunc(a.Records, b.Records, func(x, y Record) bool { return string(x.Value) == string(y.Value) })
	if !sameValues || len(a.DeadLetters) != len(b.DeadLetters) {
		t.Fatalf("%s on %s gives %q, and gojq %q", expr, value, show(a, nil), show(b, nil))
	}
	if inner, ok := selection.ExpressionOf(expr); ok {
		match, sure := NewShortcut(inner).Decide(in[0].Key, in[0].Value)
		if sure && (match != (len(b.Records) > 0) || len(b.DeadLetters) > 0) {
			t.Fatalf("the shortcut of %s on %s gives %v, and gojq %q", inner, value, match, show(b, nil))
		}
	}
}

func TestFilterAgreesWithGojq(t *testing.T) {
	scalars := []string{"null", "true", "false", "0", "-0", "1", "-1.5", "1e0", "9007199254740993", "9007199254740992.0", "1e999", `""`, `"a"`, `"é"`}
	var value func(t *rapid.T, depth int) string
	value = func(t *rapid.T, depth int) string {
		if depth == 0 || rapid.IntRange(0, depth+1).Draw(t, "kind") == 0 {
			return rapid.SampledFrom(append([]string{`[]`, `[{"a":1}]`, `"\u0061"`, `"{a}"`, `"\ud800\u0061"`, "\"\xffa\"", "\"a\x7f<\"", `"\"a\":\/"`, "NaN"}, scalars...)).Draw(t, "value")
		}
		var members []string
		for _, name := range rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c", "ab", `\u0061`}), 0, 3).Draw(t, "names") {
			members = append(members, `"`+name+`" : `+value(t, depth-1))
		}
		return "{" + strings.Join(members, ",") + "}"
	}
	operand := rapid.OneOf(rapid.SampledFrom([]string{".a", ".b", ".a.b", ".b.a.c", "$key"}), rapid.SampledFrom(scalars))
	function := rapid.Custom(func(t *rapid.T) string {
		name := rapid.SampledFrom([]string{"not", `startswith("a")`, `endswith("a")`, `contains("a")`, `contains("")`, `contains("\ufffd")`}).Draw(t, "function")
		return "(" + operand.Draw(t, "input") + " | " + name + ")"
	})
	comparison := rapid.OneOf(operand, function, rapid.Custom(func(t *rapid.T) string {
		return operand.Draw(t, "left") + rapid.SampledFrom([]string{" < ", " <= ", " == ", " != ", " >= ", " > "}).Draw(t, "op") + operand.Draw(t, "right")
	}))
	rapid.Check(t, func(t *rapid.T) {
		expr := rapid.SampledFrom([]string{
			"select(X)", "select(X and X or X)", "select(X and (X or X))", "select(X) | select(X)",
			"select(X) | {a}", "select(X) | select(X) | .b", selection.Condition("X"), selection.Condition("X and X or X"), selection.Condition("(X)"),
			selection.Condition("select(X)"), selection.Condition("select(X) | .a"), selection.Condition("X | not"),
			"{b, a}", "{x: .a.b, k: $key, ab, s: \"\\u007f\", n: null, t: true}", "select(X) | {c, n: 1.0}",
		}).Draw(t, "form")
		for strings.Contains(expr, "X") {
			expr = strings.Replace(expr, "X", comparison.Draw(t, "comparison"), 1)
		}
		for range 5 {
			checkFilter(t, expr, value(t, 3))
		}
	})
}

func TestShortcutTakesOnlyWhatItKnowsWholly(t *testing.T) {
	for expr, want := range map[string]bool{
		`.a > 1`: true, `select(.a) | select(.b)`: true, `.a | startswith("x") | not`: false, `(.a | contains("x")) and $key == "k"`: true,
		`select(.a) | repeat(1)`: false, `select(.a) | undefined`: false, `.a >`: false, `def not: 1; .a | not`: false, `.a as $key | $key`: false,
	} {
		if got := NewShortcut(expr) != nil; got != want {
			t.Errorf("%s has a shortcut: %v", expr, got)
		}
	}
	s := NewShortcut(`.a > 1 or .typo`)
	if match, sure := s.Decide(nil, []byte(`{"m":"a \"quote\"","a":2}`)); !match || !sure || len(s.Missing()) != 1 || s.Missing()[0].Field != ".typo" {
		t.Errorf("match=%v, sure=%v, missing %v", match, sure, s.Missing())
	}
	if _, sure := s.Decide(nil, []byte(`{"a":2}`+strings.Repeat(" ", shortcutBytesMax))); sure {
		t.Error("a large value was read")
	}
}

// FuzzFilter checks both shortcuts through gjson: the filter against gojq, and the decoder against
// encoding/json.
func FuzzFilter(f *testing.F) {
	f.Add(`{"a":{"b":2.5e1},"b":"x","c":[1, {"d":null} ,true,[]]}`)
	f.Add(`{"a":1,"a":{"b":-0},"":"é"}`)
	f.Add(`{"a":{"b":-nan},"b":"\"inf","c":[Infinity, NaN]}`)
	f.Fuzz(func(t *testing.T, value string) {
		checkFilter(t, `select(.a.b > 1 or .b == "x" and .c)`, value)
		checkFilter(t, `{a, b, c: .a.b}`, value)
		it := item{Record: record("", 0, value)}
		d, err := it.json()
		if valid := json.Valid([]byte(strings.TrimPrefix(value, "\ufeff"))); valid != (err == nil && d.original == nil) {
			t.Fatalf("%q: valid is %v, but the error is %v", value, valid, err)
		}
		if err == nil && !slices.Equal(encode(d.decode()), encode(document{text: d.text}.decode())) {
			t.Fatalf("%q is decoded as %s", value, encode(d.decode()))
		}
	})
}
