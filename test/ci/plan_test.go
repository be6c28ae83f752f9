// Package ci tests how .ci/plan chooses suites, and that suites pin their Python packages. It has
// no other code.
package ci

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const (
	root       = "../.."
	minutesMax = 45
)

type suite struct {
	name, command string
	paths         []string
}

func suites(t *testing.T) (all []suite) {
	text, err := os.ReadFile(filepath.Join(root, ".ci/suites"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if f := strings.Split(line, "|"); len(f) == 4 && line[0] != '#' {
			all = append(all, suite{strings.TrimSpace(f[0]), strings.TrimSpace(f[3]), strings.Fields(f[2])})
		}
	}
	return all
}

// repository is a git repository with the CI scripts, and a commit that changes the given files.
type repository struct {
	t   *testing.T
	dir string
}

func newRepository(t *testing.T, changed ...string) repository {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	r := repository{t, t.TempDir()}
	if err := os.CopyFS(filepath.Join(r.dir, ".ci"), os.DirFS(filepath.Join(root, ".ci"))); err != nil {
		t.Fatal(err)
	}
	const commit = `git add -A && git -c user.name=test -c user.email=test@localhost commit -q --allow-empty -m change`
	r.run("sh", "-c", "git init -q && "+commit)
	r.run("sh", append([]string{"-c", `for f; do mkdir -p "${f%/*}" && echo >"$f"; done && ` + commit, "sh"}, changed...)...)
	return r
}

func (r repository) run(name string, args ...string) string {
	c := exec.Command(name, args...)
	c.Dir, c.Env = r.dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + r.dir, "CAIRN_CI_BASE=HEAD~1"}
	out, err := c.CombinedOutput()
	if err != nil {
		r.t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return string(out)
}

// plan returns the suites with each reason. It checks the time limit, that the same suites always
// run, and that every other suite is listed as skipped.
func (r repository) plan() map[string][]string {
	out := r.run("bash", ".ci/plan")
	byReason, listed, sum := map[string][]string{}, 0, 0
	for line := range strings.Lines(out) {
		switch f := strings.Fields(line); f[0] {
		case "run":
			minutes, _ := strconv.Atoi(f[2])
			sum, byReason["always"] = sum+minutes, append(byReason["always"], f[1])
			listed++
		case "skip":
			byReason[f[4]] = append(byReason[f[4]], f[1])
			listed++
		}
	}
	if sum == 0 || sum > minutesMax || listed != len(suites(r.t)) {
		r.t.Fatalf("%d suites are listed, and the budgets add up to %d minutes:\n%s", listed, sum, out)
	}
	if want := []string{"tests", "build", "lint", "released", "site"}; !slices.Equal(byReason["always"], want) {
		r.t.Fatalf("%v always run, want %v", byReason["always"], want)
	}
	return byReason
}

func TestChangedPathsMarkSuites(t *testing.T) {
	for file, want := range map[string][]string{
		"docs/start.md":                   nil,
		"test/lan/main.go":                {"lan"},
		"packaging/monitoring/alerts.yml": {"monitoring", "packages"},
		"platform/tune/plan.go":           {"long", "race", "tune"},
		"platform/tune/plan_test.go":      {"long", "race"},
		"test/corruption/flips_test.go":   {"corruption"},
	} {
		got := newRepository(t, file).plan()["changed"]
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("a change of %s affects %v, want %v", file, got, want)
		}
	}
}

// A watched path that was renamed would never select its suite again.
func TestWatchedPathsExist(t *testing.T) {
	for _, s := range suites(t) {
		for _, path := range s.paths {
			if _, err := os.Stat(filepath.Join(root, path)); err != nil && path != "always" && path != "tests" {
				t.Errorf("suite %s: %v", s.name, err)
			}
		}
	}
}

func TestEverySuiteIsListed(t *testing.T) {
	scripts, _ := filepath.Glob(filepath.Join(root, "test/*/run"))
	if len(scripts) == 0 {
		t.Fatal("no suites found")
	}
	for _, script := range scripts {
		command, _ := filepath.Rel(root, script)
		listed := slices.ContainsFunc(suites(t), func(s suite) bool { return strings.Fields(s.command)[0] == command })
		if !listed && command != "test/bench/run" { // benchmarks need an idle machine
			t.Errorf("%s is not in .ci/suites", command)
		}
	}
}

// Several suites share the parts of test/image/run, so a new part could be left out of all of them.
func TestEveryImagePartIsListed(t *testing.T) {
	var listed []string
	for _, s := range suites(t) {
		if only, ok := strings.CutPrefix(s.command, "test/image/run --only "); ok {
			listed = append(listed, strings.Split(only, ",")...)
		}
	}
	source, err := os.ReadFile(filepath.Join(root, "test/image/main.go"))
	if err != nil {
		t.Fatal(err)
	}
	var parts []string // except those that only the long form runs
	for _, found := range regexp.MustCompile(`\{"(\w+)", \(\*suite\)\.\w+, \w+, false\}`).FindAllSubmatch(source, -1) {
		parts = append(parts, string(found[1]))
	}
	slices.Sort(listed)
	slices.Sort(parts)
	if len(parts) == 0 || !slices.Equal(listed, parts) {
		t.Errorf(".ci/suites lists the parts %v, want %v", listed, parts)
	}
}
