package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"cairn/test/internal/runner/catalog"
)

const usage = `Usage: .ci/run [OPTION…] [SELECTION]

Selections:
  (none)            the gate: the same suites for every commit, in 45 minutes
  NAME…             these suites
  --no-emulator     all suites that need no emulator
  --full [SHARD]    all suites outside the gate, or one shard of them
  --all             all suites
  --resume [RUN]    continue the latest interrupted run, or RUN, on its own commit
  --report [RUN]    print the results of the latest run, or of RUN
  --list            print the table of suites

Options:
  --dry-run         print the suites and the expected duration, and run nothing
  --retries N       how often a failed suite is repeated (default 1, and 0 in the gate)
  --serial          run one suite at a time, on this machine's own network
  --limit DURATION  the time limit of each suite, or of the whole gate
  --no-limit        no time limit
  --results DIR     where runs are kept (default: runs in CAIRN_CACHE or ~/.cache/cairn)
`

// errUsage marks an error in the arguments.
var errUsage = errors.New("invalid arguments")

type options struct {
	selection               string // the name of a selection's flag, or empty
	args                    []string
	dryRun, serial, noLimit bool
	retries                 int           // negative for the default
	limit                   time.Duration // zero for the default
	results                 string
}

func parseOptions(args []string) (o options, err error) {
	flags := flag.NewFlagSet("", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	argsMax := map[string]int{"no-emulator": 0, "all": 0, "full": 1, "resume": 1, "report": 1}
	for name := range argsMax {
		flags.BoolFunc(name, "", func(string) error {
			if o.selection != "" {
				return fmt.Errorf("it cannot be combined with --%s", o.selection)
			}
			o.selection = name
			return nil
		})
	}
	cache := cmp.Or(os.Getenv("TEST_CAIRN_CACHE"), filepath.Join(os.Getenv("HOME"), ".cache", "cairn"))
	flags.StringVar(&o.results, "results", filepath.Join(cache, "runs"), "")
	flags.BoolVar(&o.dryRun, "dry-run", false, "")
	flags.BoolVar(&o.serial, "serial", false, "")
	flags.BoolVar(&o.noLimit, "no-limit", false, "")
	flags.IntVar(&o.retries, "retries", -1, "")
	flags.DurationVar(&o.limit, "limit", 0, "")
	// Options may follow the names.
	for err = flags.Parse(args); err == nil && flags.NArg() > 0; err = flags.Parse(flags.Args()[1:]) {
		o.args = append(o.args, flags.Arg(0))
	}
	if err != nil {
		return o, fmt.Errorf("%w: %w", errUsage, err)
	}
	if o.selection != "" && len(o.args) > argsMax[o.selection] {
		return o, fmt.Errorf("%w: too many after --%s", errUsage, o.selection)
	}
	if o.limit < 0 || o.retries < -1 {
		return o, fmt.Errorf("%w: --limit and --retries cannot be negative", errUsage)
	}
	o.results, err = filepath.Abs(o.results)
	return o, err
}

func (o options) gate() bool { return o.selection == "" && len(o.args) == 0 }

// suites returns the selected rows of .ci/suites.
func (o options) suites() ([]catalog.Suite, error) {
	table, err := os.ReadFile(".ci/suites")
	if err != nil {
		return nil, err
	}
	all, err := catalog.Parse(string(table))
	if err != nil {
		return nil, fmt.Errorf(".ci/suites: %w", err)
	}
	if o.selection == "" && !o.gate() {
		named, err := catalog.Named(all, o.args)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errUsage, err)
		}
		return named, nil
	}
	chosen := catalog.Select(all, o.selects)
	if len(chosen) == 0 {
		return nil, fmt.Errorf("%w: they select no suite; see .ci/run --list", errUsage)
	}
	return chosen, nil
}

func (o options) selects(s catalog.Suite) bool {
	switch o.selection {
	case "all":
		return true
	case "no-emulator":
		return !s.Emulator
	case "full":
		return s.Tier != catalog.Gate && (len(o.args) == 0 || slices.Contains(o.args, s.Tier))
	}
	return s.Tier == catalog.Gate
}
