package ci

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// run runs a shell command in a new repository that has .ci/run with the given suites, and returns
// the output and the exit code.
func run(t *testing.T, suites, command string) (string, int) {
	for _, tool := range []string{"bash", "git", "make", "setsid", "timeout", "ps"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%s is not installed", tool)
		}
	}
	source, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	c := exec.Command("sh", "-ec", `mkdir -p .ci test/check
		cp "$0/.ci/run" .ci; cp "$0/test/check/downloads.sh" .; echo "$1" >.ci/suites
		echo build: >Makefile; echo >test/check/need; chmod +x test/check/need .ci/run
		git init -q; git -c user.name=test -c user.email=test@localhost commit -q --allow-empty -m test
		`+command, source, suites)
	c.Dir = t.TempDir()
	c.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + c.Dir}
	out, _ := c.CombinedOutput()
	return string(out), c.ProcessState.ExitCode()
}

func TestResults(t *testing.T) {
	const suites = `a | gate | 1 | true
b | gate | 1 | echo --- SKIP: TestB
c | one | 1 | false
d | one | 1 | true
e | two | 1 | echo --- FLAKY: TestE`
	const noTime = "sed -i s/45/0/ .ci/run; "
	row := regexp.MustCompile(`(?m)^[0-9a-f]{7,}  (\w) +\d+ s  (.*)`)
	for _, c := range []struct {
		command, want string
		code          int
	}{
		{".ci/run", "a passed; b passed, 1 skipped", 0},
		{".ci/run --full", "c FAILED; d passed; e passed, 1 flaky", 1},
		{".ci/run --full two", "e passed, 1 flaky", 0},
		{".ci/run d a", "d passed; a passed", 0},
		{".ci/run --full three", "", 2},
		{".ci/run f", "", 2},
		{noTime + ".ci/run", "a NOT RUN before the time limit; b NOT RUN before the time limit", 1},
		{noTime + ".ci/run --no-limit", "a passed; b passed, 1 skipped", 0},
		{`sed -i 's/60 . 60/1/' .ci/run; sed -i 's/false/sleep 600/' .ci/suites; .ci/run c`, "c FAILED at the time limit", 1},
	} {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			out, code := run(t, suites, c.command)
			var got []string
			for _, f := range row.FindAllStringSubmatch(out, -1) {
				got = append(got, f[1]+" "+f[2])
			}
			if strings.Join(got, "; ") != c.want || code != c.code {
				t.Errorf("%s exits with %d; want %d and %q:\n%s", c.command, code, c.code, c.want, out)
			}
		})
	}
}

// cairn rejects unknown CAIRN_ variables, so the variables of .ci/run must not reach a suite.
func TestSuitesInheritNoCairnVariables(t *testing.T) {
	out, _ := run(t, "a | gate | 1 | sh suite", `echo 'env; . ./downloads.sh; echo "downloads in $cache"' >suite
		CAIRN_CACHE=$PWD/kept CAIRN_CI_BASE=HEAD .ci/run`)
	if strings.Contains(out, "\nCAIRN_") || !regexp.MustCompile(`downloads in /.*/kept\n`).MatchString(out) {
		t.Errorf("want no CAIRN_ variable, and downloads in kept:\n%s", out)
	}
}
