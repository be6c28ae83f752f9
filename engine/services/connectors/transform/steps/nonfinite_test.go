package steps

import (
	"context"
	"strings"
	"testing"
)

// The results are those of jq 1.6.
func TestNonFiniteNumbersAsInJQ(t *testing.T) {
	const largest = "1.7976931348623157e+308"
	p := start(t, JQ(`., (.a[0] | [type, isnan, isinfinite, . < 1, . == .]), (.s | fromjson, tonumber)`), Env{})
	for words, want := range map[string][2]string{
		"nan NaN -nan +NAN":          {"null", `["number",true,false,true,false]`},
		"inf Infinity +Inf INFINITY": {largest, `["number",false,true,false,true]`},
		"-inf -Infinity":             {"-" + largest, `["number",false,true,true,true]`},
	} {
		for word := range strings.FieldsSeq(words) {
			value := func(a string) string { return `{"s":"` + word + `","\" nan ":null,"a":[` + a + `]}` }
			expect(t, process(p, record("k", 0, value(word))), value(want[0]), want[1], want[0], want[0])
		}
	}
	for _, value := range []string{"nan1", "-nan(ind)", "infini", "--inf", "1nan", "{nan:1}", "[nan nan]", `["nan\`} {
		if got := process(p, record("k", 0, value)); !strings.Contains(got[0], "the value is not JSON") {
			t.Errorf("%s gives %s", value, got)
		}
	}
	expect(t, process(start(t, JQ(`.[] | [try fromjson catch "no", try tonumber catch "no"]`), Env{}), record("k", 0, `["null","7","[nan]","x"]`)),
		`[null,"no"]`, `[7,7]`, `[[null],"no"]`, `["no","no"]`)
}

func TestOtherStepsAcceptNonFiniteNumbers(t *testing.T) {
	p := start(t, file(`type = "anomaly"; field = "v"`, `type = "inference"; url = "http://server.invalid/infer"; fields = "v"`), Env{
		Infer: func(context.Context, Call) ([]byte, error) {
			return []byte(`{"outputs":[{"name":"y","data":[NaN]}]}`), nil
		},
	})
	expect(t, process(p, record("k", 0, `{"rh":nan,"v":1}`)), `{"rh":null,"v":1,"anomaly":false,"prediction":{"y":null}}`)

	p = start(t, file(`type = "window"; size = "1s"; fields = "v"`, `type = "jq"; expr = '[.count, .v.count, .v.sum]'`), Env{})
	for _, v := range []string{"2", "nan", "-Infinity", `"NAN"`} {
		expect(t, process(p, record("k", 0, `{"v":`+v+"}")))
	}
	expect(t, show(p.Flush(t.Context())), "[4,1,2]")
}
