package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"cairn/cmd/cairn/cli"
)

func TestTransformCommands(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
	s, dir := serveNode(t), t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	const steps = "# per minute\r\n[[step]]\r\ntype = 'window'\r\nsize = '1m'\r\ntime = 'at'\r\nfields = ['temp']\r\n"
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(steps)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	clean := file("clean.jsonl", `{"id":"a","at":"2026-03-14T08:00:01Z","temp":1.5}`+"\n"+`{"id":"a","at":"2026-03-14T08:00:02Z","temp":2.5}`+"\n")
	saved := file("saved.csv", "\ufeffid;at;temp\r\na;2026-03-14T08:00:01Z;1,5\r\n\r\na;2026-03-14T08:00:02Z;2,5\r\n")
	window := []string{`"key":"a"`, `"count":2`, `"mean":2`}
	const ridge = " ../../engine/services/connectors/transform/onnx/testdata/ridge.onnx"
	s.report([]step{{line: "topic create in"}, {line: "produce in", in: `{"temp":5}` + "\n" + `{"temp":90}` + "\n"}})
	for _, want := range []step{
		{line: "transform test --key-field id --steps " + file("steps.toml", steps) + " --file " + clean, out: window, errs: "read 2 records and would write 1"},
		{line: "transform test --key-field id --steps " + file("wide.toml", string(wide)) + " --file " + saved, out: window},
		{line: "transform test --jq .a+1 --file -", in: "{\"a\":1}\n\n{\"a\":[]}\n", code: cli.ExitFailed, out: []string{"2"}, errs: "line 3: step 1 (jq)"},
		{line: "transform test --jq .temp --from in --limit 1 --json", out: []string{`"input_offset":1`, `"value":"90"`}},
		{line: "transform test --jq .temp --from typo", code: cli.ExitFailed, errs: "topic typo"},
		{line: "transform test --jq select( --from in", code: cli.ExitUsage, errs: "not valid jq"},
		{line: "transform test --jq .", code: cli.ExitUsage, errs: "--file or --from"},
		{line: "transform test --jq . --file " + file("empty.csv", "a,b\n"), errs: "read 0 records"},
		{line: "transform test --jq . --csv-missing ERR --csv-footer-lines 1 --csv-short-rows --file " + file("marks.csv", "a,b,c\n1,2,3\n4,ERR\nEnd\n"), out: []string{`{"a":4,"b":null,"c":null}`}},
		{line: "transform create hot --from in --jq .", code: cli.ExitUsage, errs: "--from and --to"},
		{line: "transform create hot --from in --to out --steps " + file("empty.toml", "\n"), code: cli.ExitFailed, errs: "the file is empty"},
		{line: "transform create hot --from in --to out --jq . --commit-interval 10ms", code: cli.ExitUsage, errs: "below the minimum"},
		{line: "transform create hot --from in --to out --jq select(.temp>80) --paused", out: []string{"Created transform hot."}},
		{line: "transform list", out: []string{"hot in out PAUSED 2 0"}},
		{line: "transform test hot", out: []string{`{"temp":90}`}, errs: "filtered: 1"},
		{line: "transform update hot --steps -", in: steps},
		{line: "transform steps hot", out: []string{"# per minute [[step]]"}},
		{line: "transform status hot", out: []string{"hot: PAUSED", "steps: window", "lag: 2"}},
		{line: "transform status hot --json", out: []string{`"lag":2`}},
		{line: "model upload ridge" + ridge, out: []string{"version 1 of model ridge", "6 features"}},
		{line: "model upload ridge " + saved, code: cli.ExitFailed, errs: "invalid model"},
		{line: "model list", out: []string{"ridge 1"}},
		{line: "model delete ridge", out: []string{"Model ridge is deleted."}},
		{line: "transform delete other hot --yes", code: cli.ExitFailed, errs: "delete transform other: no such transform", out: []string{"Transform hot is deleted."}},
		{line: "transform status", out: []string{"There are no transforms."}},
	} {
		r := cairn(want.in, strings.Fields(want.line+" --http "+s.at["http"].String())...)
		if r.code != want.code || !strings.Contains(r.errs, want.errs) {
			t.Fatalf("%s: exit %d, want %d with %q\n%s%s", want.line, r.code, want.code, want.errs, r.out, r.errs)
		}
		for _, part := range want.out {
			if !strings.Contains(strings.Join(strings.Fields(r.out), " "), part) {
				t.Errorf("%s: %q is not in\n%s", want.line, part, r.out)
			}
		}
	}
}
