package main

import (
	"strings"
	"testing"

	"cairn/cmd/cairn/cli"
)

func TestAFlagSaysWhatItWants(t *testing.T) {
	for line, want := range map[string]string{
		"group reset g --offset abc":             `--offset "abc", want an integer`,
		"group reset g --offset 1e99":            `--offset "1e99", want an integer`,
		"consume t --max 9999999999999999999999": `--max "9999999999999999999999", want a smaller number`,
		"consume t --committed=perhaps":          `--committed "perhaps", want true or false`,
		"consume t --nonsense":                   "unknown flag: --nonsense",
	} {
		var out, errs strings.Builder
		if code := run(strings.Fields(line), strings.NewReader(""), &out, &errs); code != cli.ExitUsage || !strings.Contains(errs.String(), want) {
			t.Errorf("%s: exit %d, %s", line, code, errs.String())
		}
	}
}
