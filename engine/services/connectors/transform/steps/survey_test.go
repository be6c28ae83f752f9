package steps

import (
	"strings"
	"testing"
)

func TestFieldsThatAreNeverFound(t *testing.T) {
	for text, want := range map[string]string{
		file(`type = "window"; size = "1s"; key = "K"; time = "T"; fields = ["v", "V", "rare", "broken"]`): ".K .T .V",
		file(`type = "anomaly"; field = "V"`):                                         ".V",
		file(`type = "inference"; url = "http://server.invalid/infer"; vector = "V"`): ".V",
		file(`type = "jq"; expr = '{id: .v}'; key = '.v'`):                            ".v",
		file(`type = "jq"; time = '.T'`):                                              ".T",
		JQ(`select(.V > 80)`):                                                         ".V",
		JQ(`select(.v > 0) | {V, f: (.a.b + 1), v}`):                                  ".V .a.b",
		JQ(`select(.v > 80) | .code`):                                                 "",
		JQ(`select(.error or .x == null) | .y // 0`):                                  "",
		JQ(`{a: .v} | .a`):                                                            "",
	} {
		p := start(t, text, Env{})
		process(p, record("k", 0, `{"v":1,"rare":1,"broken":nan}`))
		restarted := start(t, text, Env{})
		survey := restarted.env.Group.Survey
		survey.Restore(p.env.Group.Survey.Save())
		process(restarted, at("k", 1, 2)...)
		var got []string
		for _, m := range survey.Missing(3) {
			got = append(got, m.Field)
		}
		if strings.Join(got, " ") != want || len(survey.Missing(4)) > 0 || len(survey.Missing(1)) != len(got) {
			t.Errorf("%smisses %v, want %q", text, survey.Missing(1), want)
		}
	}
}

func TestFindingAFieldOrEditingItEndsItsAbsence(t *testing.T) {
	p, edited := start(t, JQ(".a"), Env{}), start(t, JQ(".b"), Env{}).env.Group.Survey
	process(p, at("k", steady(0, 1, 300)...)...)
	survey := p.env.Group.Survey
	edited.Restore(survey.Save())
	before := survey.Missing(1)
	if process(p, record("k", 0, `{"a":1}`)); len(before) != 1 || len(survey.Missing(1))+len(edited.Missing(1)) > 0 {
		t.Errorf("it misses %v, then %v, and after an edit %v", before, survey.Missing(1), edited.Missing(1))
	}
}

func TestASearchExpectsEveryFieldOfItsInput(t *testing.T) {
	for expr, want := range map[string]string{
		`$key == "k" and .V > 1 or .alrm`:              ".V .alrm",
		`.v != 1 and (.nme | test("a"))`:               ".nme",
		`."T (°C)" > 1, ."t (°C)", .["a.b"], .["a.c"]`: `.t (°C) .a\.c`,
		`.o?.x, .o.y, .lst[0].x`:                       ".o.y .lst",
		`select(.v) | .w as $w | -.z < $w`:             ".w .z",
		`any(.list[]; .x > 1), (.o | .x), .list[-1].x`: "",
		`.n = 1 | .n`:         "",
		`.[$key], ."\($key)"`: "",
	} {
		p := start(t, JQ("first(select("+expr+")) | 0"), Env{})
		p.env.Group.Survey.Restore([]byte(SearchSurvey))
		process(p, record("k", 0, `{"v":1,"T (°C)":2,"a.b":false,"o":{"x":1},"list":[{"x":1}]}`))
		var got []string
		for _, m := range p.env.Group.Survey.Missing(1) {
			got = append(got, m.Field)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s misses %q, want %q", expr, got, want)
		}
	}
}
