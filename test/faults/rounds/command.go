// Package rounds is what the programs of the fault suites have in common: a command line that says
// how many rounds of which faults there are, and the words in which they report.
package rounds

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// aroundThem is how long a run may take beside its rounds.
const aroundThem = 5 * time.Minute

// Step is so many rounds of one kind.
type Step struct {
	Kind  string
	Count int
}

// Command is what a program was told.
type Command struct {
	Binary string // cairn's
	Dir    string // to work in
	Steps  []Step
	Seed   uint64 // of the first round
	Long   bool
}

// Parse reads the command line, with the flags that the program has defined before. It ends a
// program that was told something else.
func Parse(kinds ...string) Command {
	var c Command
	flag.StringVar(&c.Binary, "cairn", "", "cairn's binary")
	flag.StringVar(&c.Dir, "dir", "", "directory to work in: empty, or that of an earlier run where the suite can go on with it")
	plan := flag.String("plan", "", "kinds of faults and how many rounds of each: kill:100, or kill:3,oneway:2; kinds are "+strings.Join(kinds, ", "))
	flag.Uint64Var(&c.Seed, "seed", 0, "the first round's; the next has the next one; 0: a new one")
	flag.BoolVar(&c.Long, "long", false, "the long form, which measures failover times")
	flag.Parse()
	var err error
	if c.Steps, err = parsePlan(*plan, kinds); err != nil || c.Binary == "" || c.Dir == "" {
		fmt.Fprintln(os.Stderr, err)
		flag.Usage()
		os.Exit(2)
	}
	if c.Seed == 0 {
		c.Seed = uint64(rand.Uint32())
	}
	return c
}

// parsePlan reads KIND:COUNT with commas between.
func parsePlan(plan string, kinds []string) (steps []Step, err error) {
	for part := range strings.SplitSeq(plan, ",") {
		kind, count, _ := strings.Cut(part, ":")
		n, err := strconv.Atoi(count)
		if !slices.Contains(kinds, kind) || err != nil || n < 1 || n > 10000 {
			return nil, fmt.Errorf("-plan %q: want KIND:COUNT with commas between, KIND one of %s", plan, strings.Join(kinds, ", "))
		}
		steps = append(steps, Step{kind, n})
	}
	return steps, nil
}

// Rounds is how many there are in all.
func (c Command) Rounds() (n int) {
	for _, s := range c.Steps {
		n += s.Count
	}
	return n
}

// Run calls do, and ends the program: with status 1 after an error, or where something was missed.
// The context ends with a signal, or when the rounds have taken far more than they need, which is
// roundMax each.
func (c Command) Run(roundMax time.Duration, do func(ctx context.Context) (missed []string, err error)) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	ctx, cancel := context.WithTimeout(ctx, time.Duration(c.Rounds())*roundMax+aroundThem)
	missed, err := do(ctx)
	cancel()
	stop()
	for _, m := range missed {
		fmt.Println("MISSED", m)
	}
	if err != nil {
		fmt.Println("FAIL  the run could not go on:", err)
	}
	if err != nil || len(missed) > 0 {
		os.Exit(1)
	}
}
