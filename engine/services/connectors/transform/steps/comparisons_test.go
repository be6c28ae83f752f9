package steps

import (
	"strings"
	"testing"
)

// previewed returns the mismatches that a preview finds. Its output must be that of a running transform.
func previewed(t *testing.T, text string, values ...string) []Mismatch {
	t.Helper()
	var records []Record
	for _, value := range values {
		records = append(records, record("7", 0, value))
	}
	running, preview := start(t, text, Env{}), start(t, text, Env{})
	preview.env.Group.Survey.Restore([]byte(PreviewSurvey))
	expect(t, process(preview, records...), process(running, records...)...)
	return Mismatches(preview.env.Group.Survey.Save())
}

func TestPreviewFindsStringsComparedWithNumbers(t *testing.T) {
	for text, want := range map[string]string{
		JQ(`select(.s > 30)`):                             `(.s | tonumber) > 30`,
		JQ(`select(.n > 0 and -1 <= .s)`):                 `-1 <= (.s | tonumber)`,
		JQ(`select(.n < "30")`):                           `.n < 30`,
		JQ(`{a: (.s >= .n), b: "\(.word < 1.5)"}`):        `(.s | tonumber) >= .n; (.word | tonumber) < 1.5`,
		JQ(`def hot: . > 30; [.n, .s] | map(hot)`):        `(. | tonumber) > 30`,
		JQ(`def limit: 30; .s > limit`):                   `(.s | tonumber) > limit`,
		JQ(`reduce (.s, .n) as $x (0; . + 1 | . < $x)`):   `. < ($x | tonumber)`,
		JQ(`del(.[] | select(. > 100))`):                  `(. | tonumber) > 100`,
		JQ(`[(1, .s) < (2, 0)]`):                          `((1, .s) | tonumber) < (2, 0)`,
		JQ(`select(.s == 21.5 or .word != 0 or .s == 1)`): `(.s | tonumber) == 21.5`,
		file(`type = "jq"; key = '$key > 5'`):             `($key | tonumber) > 5`,
		JQ(`select((.s | tonumber) > 30)`):                "",
		JQ(`select(.s > "1" and .n > 1 and .absent < 1)`): "",
		JQ(`select((.s | type) == "number" and .s > 30)`): "",
		JQ(`select(.n < 0 and .s > 30)`):                  "",
		JQ(`select(1 < 2)`):                               "",
		JQ(`[nan < nan, error > 1]`):                      "",
	} {
		const value = `{"s": "21.5", "n": 4, "word": "n/a"}`
		var got []string
		for _, m := range previewed(t, text, value, value, `[1, 2]`) {
			got = append(got, m.Corrected)
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%ssuggests %q, want %q", text, got, want)
		}
	}
}

func TestMismatchNamesItsStepAndValues(t *testing.T) {
	var got []string
	for _, m := range previewed(t, JQ(`.`)+JQ(`select(.t>30) | .code != 200`), `{"t":31}`, `{"t":"21.5","code":"200"}`) {
		got = append(got, m.String())
	}
	expect(t, got,
		"step 2 (jq) compares the string \"21.5\" with the number 30 in `.t > 30`, and in jq every string is greater than every number; write `(.t | tonumber) > 30`",
		"step 2 (jq) compares the string \"200\" with the number 200 in `.code != 200`, and in jq a string never equals a number; write `(.code | tonumber) != 200`")
	if found := previewed(t, JQ("["+strings.Repeat(". > 1, ", 20)+"0]"), `"a"`); len(found) != mismatchesMax {
		t.Errorf("it reports %d of 20 comparisons", len(found))
	}
}
