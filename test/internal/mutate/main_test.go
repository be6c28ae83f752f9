//go:build linux

package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestMain(m *testing.M) {
	enterSandboxIfRequested()
	m.Run()
}

func TestReportShowsTheGapsOfAPackage(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles a test binary")
	}
	sandboxed(t, ampleTime, "true")
	var got strings.Builder
	rules := parseRules("testdata/example/example.go expired save # not unlisted")
	if err := run(&got, rules, options{only: *regexp.MustCompile(""), tests: "."}); err != nil {
		t.Fatal(err)
	}
	if want, _ := os.ReadFile("testdata/report.txt"); got.String() != string(want) {
		t.Errorf("got:\n%swant:\n%s", &got, want)
	}
}

func TestSeedChoosesTheSample(t *testing.T) {
	all := make([]mutant, 100)
	for i := range all {
		all[i].start.Line = i
	}
	sample := draw(all, 10, 1)
	if !slices.Equal(sample, draw(all, 10, 1)) || slices.Equal(sample, draw(all, 10, 2)) || len(slices.Compact(sample)) != 10 {
		t.Errorf("seed 1 draws %v", sample)
	}
	if len(draw(all, 0, 1)) != len(all) || len(draw(all, 101, 1)) != len(all) {
		t.Error("an unlimited sample lacks mutants")
	}
}
