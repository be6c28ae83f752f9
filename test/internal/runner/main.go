// Command runner runs the suites of .ci/suites. Start it with .ci/run, which installs its tools and
// sets its environment. docs/develop/testing.md describes its use.
//
// The gate runs in the checkout, one suite at a time, beside its background suites. Any other run
// takes these steps:
//
//  1. It copies the checkout, so that later edits do not reach it (source.go).
//  2. It builds bin/cairn there, for all suites.
//  3. It starts the suites that the package schedule chooses (dispatcher.go), each in the namespaces
//     of test/check/isolate (attempt.go).
//  4. It records each attempt with the package results, from which an interrupted run resumes.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"

	"cairn/test/internal/runner/results"
)

// errFailed means that the report has a suite that has not passed.
var errFailed = errors.New("not all suites have passed")

func main() {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // as it is under nohup
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), signals...)
	defer stop()
	switch err := execute(ctx, os.Args[1:]); {
	case err == nil:
	case ctx.Err() != nil:
		os.Exit(130)
	case errors.Is(err, flag.ErrHelp):
		fmt.Print(usage)
	case errors.Is(err, errUsage):
		fmt.Fprintf(os.Stderr, "%v\n\n%s", err, usage)
		os.Exit(2)
	default:
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func execute(ctx context.Context, args []string) error {
	o, err := parseOptions(args)
	if err != nil {
		return err
	}
	history := results.List(o.results)
	choose := selectedRun
	if o.selection == "resume" || o.selection == "report" {
		choose = storedRun
	}
	run, err := choose(o, history)
	if err != nil {
		return err
	}
	if o.selection == "report" {
		return report(run)
	}
	if o.retries >= 0 {
		run.Retries = o.retries
	}
	run.Serial = run.Serial || o.serial || os.Geteuid() != 0 // namespaces need root
	d := newDispatcher(run, history, o)
	if o.dryRun {
		d.printForecast()
		return nil
	}
	if run.Dir == "" {
		if err := run.Create(o.results); err != nil {
			return err
		}
	}
	if err := d.execute(ctx); err != nil {
		return err
	}
	return report(run)
}

// selectedRun returns an interrupted run of the same suites on the same source, or else a new run.
func selectedRun(o options, history []*results.Run) (run *results.Run, err error) {
	run = &results.Run{Gate: o.gate(), Serial: o.gate()}
	if run.Suites, err = o.suites(); err != nil {
		return nil, err
	}
	if run.Gate {
		run.Commit, run.Label, err = describeHead()
		return run, err
	}
	run.Retries = 1
	if run.Commit, run.Label, err = commitWorkingTree(); err != nil {
		return nil, err
	}
	for _, old := range history {
		if old.Resumable() && old.Commit == run.Commit && slices.Equal(old.Suites, run.Suites) {
			return old, nil
		}
	}
	return run, nil
}

func storedRun(o options, history []*results.Run) (*results.Run, error) {
	if len(o.args) > 0 {
		run, err := results.Load(filepath.Join(o.results, filepath.Base(o.args[0])))
		if err == nil && run.Gate && o.selection == "resume" {
			return nil, errors.New("the gate cannot be resumed: run it again")
		}
		return run, err
	}
	for _, run := range history {
		if o.selection == "report" || run.Resumable() {
			return run, nil
		}
	}
	return nil, fmt.Errorf("%s has no run to %s", o.results, o.selection)
}

func report(run *results.Run) error {
	text, ok := run.Report()
	fmt.Print(text)
	if run.Resumable() {
		fmt.Printf("continue an interrupted run with: .ci/run --results %s --resume %s\n", filepath.Dir(run.Dir), run.ID())
	}
	if !ok {
		return errFailed
	}
	return nil
}
