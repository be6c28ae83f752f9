package steps

import (
	"strings"
	"testing"
)

func TestAFieldNeverFeedsAnotherInputThanItNames(t *testing.T) {
	const refused = "refused"
	for listed, want := range map[string]string{
		"vib temp": "temp vib", "Vib Temp": "Temp Vib", "s.vib s.temp": "s.temp s.vib",
		"a b": "a b", "temp vibration": "temp vibration", "in.temp out.temp": "in.temp out.temp", "temperature x": "temperature x",
		"vibration temp": refused, "x temp": refused, "vibration temperature": refused, "vib.value temp.value": refused,
	} {
		var fields []*field
		for text := range strings.FieldsSeq(listed) {
			f, _ := parseField(text)
			fields = append(fields, f)
		}
		got := refused
		if ordered, err := orderFields(fields, []string{"temp", "vib"}); err == nil {
			got = ordered[0].text + " " + ordered[1].text
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", listed, got, want)
		}
	}
}
