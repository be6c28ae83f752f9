//go:build linux

// Mutate plants small faults in the safety rules that rules.txt lists, and reports which of them
// the short tests of the same package miss. Run it with `make mutate`. It changes no source file.
//
//  1. generate.go finds the mutants of each rule, and a seed chooses a sample.
//  2. build.go compiles a package's tests once, through an overlay that puts each mutant behind a
//     run-time switch.
//  3. suite.go runs each test alone, to learn which mutants would change a value in it. It then runs
//     each mutant with only those tests, the fastest first.
//  4. sandbox.go contains every run, because a mutant may delete the wrong path or never end.
//
// Gremlins 0.6 was the alternative. It changes only operators, so it cannot drop a sync, and it
// neither draws a sample nor selects functions.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

type options struct {
	sample int
	seed   uint64
	only   regexp.Regexp
	tests  string
	list   bool
}

func main() {
	enterSandboxIfRequested()
	var o options
	flag.IntVar(&o.sample, "sample", 60, "the number of mutants to draw, or 0 for all")
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().Unix()), "the seed of the sample")
	flag.TextVar(&o.only, "only", regexp.MustCompile(""), "draw only mutants whose description matches this `regexp`")
	flag.StringVar(&o.tests, "run", ".", "run only the tests that match this `regexp`")
	flag.BoolVar(&o.list, "list", false, "print the sample without testing it")
	flag.Parse()
	if err := run(os.Stdout, parseRules(rulesText), o); err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

// run tests a sample of the rules' mutants. The working directory must be the module's root.
func run(out io.Writer, rules []rule, o options) error {
	all, err := generate(rules)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(m mutant) bool { return !o.only.MatchString(m.String()) })
	if len(all) == 0 {
		return fmt.Errorf("no mutant matches -only %q", &o.only)
	}
	sample := draw(all, o.sample, o.seed)
	_, _ = fmt.Fprintf(out, "seed %d: %d of %d mutants\n", o.seed, len(sample), len(all))
	if o.list {
		for _, m := range sample {
			_, _ = fmt.Fprintln(out, m)
		}
		return nil
	}
	caught := 0
	for _, mutants := range byPackage(sample) {
		err = errors.Join(err, testPackage(mutants, o.tests, func(m mutant, v verdict) {
			if v.caught() {
				caught++
			}
			_, _ = fmt.Fprintln(out, strings.TrimSpace(fmt.Sprintf("%-9s %s\t%s", v.outcome, m, v.test)))
		}))
	}
	_, _ = fmt.Fprintf(out, "caught %d of %d\n", caught, len(sample))
	return err
}

// draw chooses count mutants uniformly, and keeps their order.
func draw(all []mutant, count int, seed uint64) []mutant {
	if count <= 0 || count >= len(all) {
		return all
	}
	chosen := rand.New(rand.NewPCG(seed, 0)).Perm(len(all))[:count]
	slices.Sort(chosen)
	var sample []mutant
	for _, i := range chosen {
		sample = append(sample, all[i])
	}
	return sample
}

// byPackage groups adjacent mutants of one package.
func byPackage(mutants []mutant) [][]mutant {
	var groups [][]mutant
	for i, m := range mutants {
		if i == 0 || m.dir() != mutants[i-1].dir() {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], m)
	}
	return groups
}
