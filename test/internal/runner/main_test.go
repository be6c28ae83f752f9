package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const table = `a | gate | 1 | 1 | in:d | true
b | gate | 1 | 1 | | echo --- SKIP: TestB
c | one | 1 | 1 | emulator | sh c
d | one | 1 | 1 | background | sh d
e | two | 1 | 1 | | echo --- FLAKY: TestE`

// setup creates a repository with .ci/run. Its go command "builds" the runner by linking to this test
// binary, and its test/check/isolate isolates nothing. The suite c fails.
const setup = `mkdir -p tools repository/.ci repository/bin repository/test/check
	printf '#!/bin/sh\nln -sf "%s" bin/runner\n' "$1" >tools/go
	cd repository
	cp "$0/.ci/run" .ci; cp "$0/test/check/downloads.sh" .; echo "$2" >.ci/suites
	echo 'build: ; @echo built' >Makefile; echo bin >.gitignore; echo false >c; echo true >d
	echo >test/check/need; echo 'exec "$@"' >test/check/isolate; chmod +x test/check/* .ci/run ../tools/go
	commit() { git add -A; git -c user.name=test -c user.email=test@localhost commit -q -m test; }
	git init -q; commit; mkfifo ~/pipe
`

// interrupt stops a run of a and d while d runs for the first time.
const interrupt = `echo 'if mkdir ~/once; then exec sleep 3600 >~/pipe; fi' >d
	.ci/run --serial a d >/dev/null & exec 3<~/pipe
`

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "runner" {
		main()
		return
	}
	m.Run()
}

// shell runs a script after setup, and returns the output and the exit code.
func shell(t *testing.T, script string) (string, int) {
	for _, tool := range []string{"bash", "git", "make", "timeout", "ps"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%s is not installed", tool)
		}
	}
	root, rootErr := filepath.Abs("../../..")
	self, err := os.Executable()
	if rootErr != nil || err != nil {
		t.Fatal(rootErr, err)
	}
	c := exec.Command("sh", "-ec", setup+script, root, self, table)
	c.Dir = t.TempDir()
	c.Env = []string{"PATH=" + c.Dir + "/tools:" + os.Getenv("PATH"), "HOME=" + c.Dir}
	out, _ := c.CombinedOutput()
	return string(out), c.ProcessState.ExitCode()
}

func TestResults(t *testing.T) {
	const b, e = "b passed, 1 skipped", "e passed, 1 flaky"
	const failOnce = "echo '! mkdir ~/once' >c; "
	const terminate = interrupt + "kill $!; wait $! || [ $? = 130 ]; "
	row := regexp.MustCompile(`(?m)^[0-9a-f]{7,}\S*  (\w) +\d+ s +\d+ CPU s  (.*)`)
	for name, c := range map[string]struct {
		script, rows string
		code         int
		output       string // a regular expression
	}{
		"gate":                           {".ci/run", "a passed; " + b, 0, `=== b\n--- SKIP: TestB\n`},
		"gate ignores stored results":    {".ci/run --limit 1ns >/dev/null || .ci/run >/dev/null; .ci/run", "a passed; " + b, 0, "2 of 2 suites to go"},
		"gate does not retry":            {failOnce + "sed -i 's/true/sh c/' .ci/suites; .ci/run", "a FAILED; " + b, 1, ""},
		"gate has a background":          {"echo 'cat ~/pipe' >c; echo 'echo >~/pipe' >d; sed -i 's/in:d | true/background | sh c/; s/echo --- SKIP.*/sh d/' .ci/suites; .ci/run --limit 5m", "a passed; b passed", 0, ""},
		"gate out of time":               {".ci/run --limit 1ns", "a NOT RUN before the time limit; b NOT RUN before the time limit", 1, ""},
		"no limit":                       {".ci/run --no-limit --limit 1ns", "a passed; " + b, 0, ""},
		"full":                           {".ci/run --full", "c FAILED; d passed; " + e, 1, `failures of c, from .*c\.2\.log`},
		"shard":                          {".ci/run --full two", e, 0, "built"},
		"all omits short forms":          {".ci/run --all", b + "; c FAILED; d passed; " + e, 1, ""},
		"no emulator":                    {".ci/run --no-emulator", b + "; d passed; " + e, 0, ""},
		"names":                          {".ci/run d a d", "d passed; a passed", 0, ""},
		"unknown shard":                  {".ci/run --full three", "", 2, "no suite"},
		"unknown suite":                  {".ci/run f", "", 2, "no suite f"},
		"two selections":                 {".ci/run --all --full", "", 2, "combined"},
		"failed build":                   {"echo 'build: ; false' >Makefile; .ci/run a", "", 1, "no suite has run"},
		"flaky":                          {failOnce + ".ci/run c", "c FLAKY: passed in attempt 2", 0, "1 flaky"},
		"no retries":                     {failOnce + ".ci/run c --retries 0", "c FAILED", 1, ""},
		"later retry":                    {failOnce + ".ci/run c --retries 0 >/dev/null || .ci/run --retries 1 --resume ~/.cache/cairn/runs/*", "c FLAKY: passed in attempt 2", 0, ""},
		"untracked files":                {"echo sh new >c; echo true >new; .ci/run c; git status -s", "c passed", 0, `(?s)-dirty.* M c\n\?\? new`},
		"edits during a run":             {"echo 'echo false >~/repository/d' >c; .ci/run --serial c d", "c passed; d passed", 0, ""},
		"report":                         {terminate + ".ci/run --report", "a passed; d PENDING", 1, "--resume"},
		"same command resumes":           {terminate + ".ci/run a d", "a passed; d passed", 0, "1 of 2 suites to go"},
		"new commit starts again":        {terminate + "echo >new; commit; .ci/run a d", "a passed; d passed", 0, "2 of 2 suites to go"},
		"resume keeps its commit":        {terminate + "echo false >d; commit; .ci/run --resume", "a passed; d passed", 0, "1 of 2 suites to go"},
		"resume after a kill":            {interrupt + "kill -9 $!; wait; cat <&3; .ci/run --resume", "a passed; d passed", 0, "1 of 2 suites to go"},
		"resume during the run":          {interrupt + ".ci/run --resume || kill $!; wait", "", 0, "still in progress"},
		"nothing to resume":              {".ci/run a >/dev/null; .ci/run --resume", "", 1, "no run to resume"},
		"measurements replace estimates": {"sed -i 's/ 1 / ~9999 /g' .ci/suites; .ci/run a >/dev/null; .ci/run --dry-run a d", "", 0, `a .* measured\nd +9999 .* estimated`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out, code := shell(t, c.script)
			var got []string
			for _, f := range row.FindAllStringSubmatch(out, -1) {
				got = append(got, f[1]+" "+f[2])
			}
			if strings.Join(got, "; ") != c.rows || code != c.code || !regexp.MustCompile(c.output).MatchString(out) {
				t.Errorf("got the exit code %d; want %d, %q and %q:\n%s", code, c.code, c.rows, c.output, out)
			}
		})
	}
}

func TestSuiteEndsAtTheTimeLimit(t *testing.T) {
	t.Parallel()
	out, code := shell(t, "echo exec sleep 3600 >c; .ci/run --limit 1s --retries 0 c")
	if code != 1 || !strings.Contains(out, " the time limit") {
		t.Errorf("got the exit code %d:\n%s", code, out)
	}
}

// The script ends only when no process has the pipe open any more.
func TestNoProcessIsLeftBehind(t *testing.T) {
	t.Parallel()
	out, code := shell(t, "echo 'exec >~/pipe; sleep 3600 &' >c; cat ~/pipe & .ci/run c; wait")
	if code != 0 || !strings.Contains(out, "left behind") {
		t.Errorf("got the exit code %d:\n%s", code, out)
	}
}

// cairn rejects unknown CAIRN_ variables, so the variables of .ci/run must not reach a suite.
func TestSuitesInheritNoCairnVariables(t *testing.T) {
	t.Parallel()
	out, _ := shell(t, `echo 'env; . ./downloads.sh; echo "downloads in $cache"' >c
		CAIRN_CACHE=bin/kept CAIRN_CI_BASE=HEAD .ci/run c`)
	if strings.Contains(out, "\nCAIRN_") || !regexp.MustCompile(`downloads in /.*/repository/bin/kept\n`).MatchString(out) {
		t.Errorf("want no CAIRN_ variable, and downloads in bin/kept:\n%s", out)
	}
}
