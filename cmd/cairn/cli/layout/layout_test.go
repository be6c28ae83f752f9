package layout

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestLayouts(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{Prose("one two\nthree four\n\n1. five six\n   seven\n2. eight\n\nGrades:\n  ok    a check passed", 16),
			"one two three\nfour\n\n1. five six\n   seven\n2. eight\n\nGrades:\n  ok    a check\n        passed\n"},
		{Shell("  cairn a \\\n    --jq 'b c' --to d\n\n  cairn e", 19), "  cairn a \\\n      --jq 'b c' \\\n      --to d\n\n  cairn e\n"},
		{List([]Row{{"a", "one"}, {"bcd", "two"}}, 0, 80), "  a    one\n  bcd  two\n"},
		{List([]Row{{"--a-long-flag", "one"}}, 0, 40), "  --a-long-flag\n          one\n"},
		{Shell("", 80) + List(nil, 0, 80), ""},
	} {
		if c.got != c.want {
			t.Errorf("got\n%swant\n%s", c.got, c.want)
		}
	}
}

func TestWrappingKeepsTheWordsAndTheWidth(t *testing.T) {
	parts := []string{"a", "größe…", "--flag", "'x  y'", "1.", "-", "abcdefghijkl", "\n", "\n\n", "\n "}
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		text, columns := "first", 40+r.IntN(80)
		for range r.IntN(80) {
			text += " " + parts[r.IntN(len(parts))]
		}
		text = strings.ReplaceAll(text, "\n ", "\n") + " last"
		prose, list, shell := Prose(text, columns), List([]Row{{"term", text}}, r.IntN(20), columns), Shell(text, columns)
		if words := strings.Fields(text); !slices.Equal(strings.Fields(prose), words) || !slices.Equal(strings.Fields(list)[1:], words) {
			t.Fatalf("seed %d: %q became\n%s\n%s", seed, text, prose, list)
		}
		if !reflect.DeepEqual(ShellCommands(shell), ShellCommands(text)) {
			t.Fatalf("seed %d: %q became\n%s", seed, text, shell)
		}
		for line := range strings.SplitSeq(prose+list+shell, "\n") {
			if width(line) > columns {
				t.Fatalf("seed %d: %q exceeds %d columns", seed, line, columns)
			}
		}
	}
}
