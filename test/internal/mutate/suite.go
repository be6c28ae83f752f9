//go:build linux

package main

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"time"
)

// baselineTimeout limits a test without a mutant.
const baselineTimeout = 5 * time.Minute

var (
	testName      = regexp.MustCompile(`(?m)^(Test|Fuzz|Example)\w*$`)
	reachedMutant = regexp.MustCompile(`reached mutant (\d+)`)
)

type outcome string

const (
	failed    outcome = "caught"
	timedOut  outcome = "timeout"
	survived  outcome = "SURVIVED"  // the mutant changed a value, and the tests passed
	unreached outcome = "UNREACHED" // the mutant changes no value in any test
)

type verdict struct {
	outcome outcome
	test    string // the test that caught the mutant
}

func (v verdict) caught() bool { return v.outcome == failed || v.outcome == timedOut }

// suite is the test binary of one package.
type suite struct {
	binary, dir string
	tests       []baseline // the fastest first
}

// baseline is a test's run without a mutant.
type baseline struct {
	name    string
	used    usage
	reaches map[int]bool
}

// testPackage reports a verdict for each mutant of one package, from the tests that match pattern.
func testPackage(mutants []mutant, pattern string, report func(mutant, verdict)) error {
	work, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }()
	s := suite{dir: mutants[0].dir()}
	if s.binary, err = buildTests(work, mutants); err != nil {
		return err
	}
	if err := s.measure(pattern); err != nil {
		return err
	}
	for i, m := range mutants {
		v, err := s.try(i + 1)
		if err != nil {
			return err
		}
		report(m, v)
	}
	return nil
}

func (s *suite) measure(pattern string) error {
	listed, err := s.runUnchanged("-test.list=" + pattern)
	if err != nil {
		return err
	}
	for _, name := range testName.FindAllString(listed.output, -1) {
		r, err := s.runUnchanged("-test.run=^" + name + "$")
		if err != nil {
			return err
		}
		test := baseline{name, r.used, map[int]bool{}}
		for _, match := range reachedMutant.FindAllStringSubmatch(r.output, -1) {
			number, _ := strconv.Atoi(match[1])
			test.reaches[number] = true
		}
		s.tests = append(s.tests, test)
	}
	slices.SortFunc(s.tests, func(a, b baseline) int { return cmp.Compare(a.used.elapsed, b.used.elapsed) })
	return nil
}

func (s *suite) try(number int) (verdict, error) {
	v := verdict{outcome: unreached}
	for _, test := range s.tests {
		if !test.reaches[number] {
			continue
		}
		limit := usage{elapsed: 10*test.used.elapsed + 5*time.Second, cpu: 5*test.used.cpu + 2*time.Second}
		r, err := s.run(number, limit, "-test.run=^"+test.name+"$")
		switch {
		case err != nil:
			return verdict{}, err
		case r.killed:
			return verdict{timedOut, test.name}, nil
		case !r.passed:
			return verdict{failed, test.name}, nil
		}
		v.outcome = survived
	}
	return v, nil
}

func (s *suite) runUnchanged(selection string) (result, error) {
	r, err := s.run(0, usage{baselineTimeout, baselineTimeout}, selection)
	if err == nil && !r.passed {
		err = fmt.Errorf("%s fails with %s and no mutant:\n%s", s.dir, selection, r.output)
	}
	return r, err
}

func (s *suite) run(number int, limit usage, selection string) (result, error) {
	env := []string{fmt.Sprint("TEST_CAIRN_MUTANT=", number)}
	return runSandboxed(s.dir, env, limit, s.binary, "-test.short", "-test.failfast", selection)
}
