// Package ci tests the table in .ci/suites, and that suites pin their Python packages. It has no
// other code.
package ci

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/test/internal/runner/catalog"
)

const root = "../.."

func suites(t *testing.T) []catalog.Suite {
	text, err := os.ReadFile(filepath.Join(root, ".ci/suites"))
	if err != nil {
		t.Fatal(err)
	}
	all, err := catalog.Parse(string(text))
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestCommandsExist(t *testing.T) {
	for _, s := range suites(t) {
		command := strings.Replace(s.Command, "test/check/suite ", "test/suites/", 1)
		for word := range strings.FieldsSeq(command) {
			if _, err := os.Stat(filepath.Join(root, word)); err != nil && strings.HasPrefix(word, "test/") {
				t.Errorf("the suite %s: %v", s.Name, err)
			}
		}
	}
}

func TestTiersFitTheirTimeLimits(t *testing.T) {
	wall := map[string]time.Duration{}
	var gate []string
	for _, s := range suites(t) {
		wall[s.Tier] += s.Wall
		if s.Tier == catalog.Gate {
			gate = append(gate, s.Name)
		}
	}
	for tier, sum := range wall {
		if sum > time.Hour || (tier == catalog.Gate && sum > 45*time.Minute) {
			t.Errorf("%s takes %v", tier, sum)
		}
	}
	want := strings.Fields("tests build lint released race-short sim-short faults-short clients-short site")
	if !slices.Equal(gate, want) {
		t.Errorf("the gate has %v, want %v", gate, want)
	}
}

// A suite is a folder with a script named run, or with tests behind a build tag of its name.
func TestEverySuiteIsListed(t *testing.T) {
	folders, err := os.ReadDir(filepath.Join(root, "test/suites"))
	if err != nil {
		t.Fatal(err)
	}
	all := suites(t)
	for _, folder := range folders {
		name := folder.Name()
		command := "test/suites/" + name + "/run"
		if _, err := os.Stat(filepath.Join(root, command)); err != nil {
			if command = "test/check/suite " + name; !hasTaggedTests(name) {
				t.Errorf("test/suites/%s is not a suite: move libraries to test/internal", name)
				continue
			}
		}
		listed := slices.ContainsFunc(all, func(s catalog.Suite) bool { return strings.HasPrefix(s.Command+" ", command+" ") })
		if !listed {
			t.Errorf("%s is not in .ci/suites", command)
		}
	}
}

func hasTaggedTests(name string) bool {
	files, _ := filepath.Glob(filepath.Join(root, "test/suites", name, "*_test.go"))
	return slices.ContainsFunc(files, func(file string) bool {
		text, _ := os.ReadFile(file)
		return strings.HasPrefix(string(text), "//go:build "+name)
	})
}

// Several suites share the parts of test/suites/image/run, so a new part could be left out of all
// of them.
func TestEveryImagePartIsListed(t *testing.T) {
	var listed []string
	for _, s := range suites(t) {
		if only, ok := strings.CutPrefix(s.Command, "test/suites/image/run --only "); ok {
			listed = append(listed, strings.Split(only, ",")...)
		}
	}
	source, err := os.ReadFile(filepath.Join(root, "test/suites/image/main.go"))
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

// Suites share these packages by the names of tests. A new test could be left out of all of them,
// and a suite whose tests were renamed would pass without running any.
func TestEverySelectedTestIsListed(t *testing.T) {
	selection, declaration := regexp.MustCompile(` -(run|skip) (\S+)`), regexp.MustCompile(`(?m)^func (Test\w+)\(\w+ \*testing\.T\)`)
	for folder, command := range map[string]string{"hardware": "test/check/suite hardware ", "kubernetes": "test/suites/kubernetes/run "} {
		var names []string
		files, _ := filepath.Glob(filepath.Join(root, "test/suites", folder, "*_test.go"))
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, found := range declaration.FindAllSubmatch(text, -1) {
				names = append(names, string(found[1]))
			}
		}
		left := slices.Clone(names)
		for _, s := range suites(t) {
			flag := selection.FindStringSubmatch(s.Command)
			if flag == nil || !strings.HasPrefix(s.Command, command) {
				continue
			}
			selected := func(name string) bool { return regexp.MustCompile(flag[2]).MatchString(name) == (flag[1] == "run") }
			if !slices.ContainsFunc(names, selected) {
				t.Errorf("the suite %s runs no test", s.Name)
			}
			left = slices.DeleteFunc(left, selected)
		}
		if len(left) > 0 {
			t.Errorf("no suite runs %v of test/suites/%s", left, folder)
		}
	}
}
