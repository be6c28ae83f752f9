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
	"strings"
	"sync"
	"syscall"
	"time"

	"cairn/test/budget"
)

// suite is what every part has in hand.
type suite struct {
	cairn, floor string // binaries
	dir          string
	groups       []string // control groups that are the suite's own, one of each hierarchy
	long         bool
}

// part is one kind of scarcity.
type part struct {
	name string
	run  func(s *suite, ctx context.Context, dir string) ([]figure, error)
	// beside: nothing of it is judged by the clock, so that it runs beside the others.
	beside bool
}

var parts = []part{
	{"idle", (*suite).idle, true},
	{"memory", (*suite).memory, false},
	{"full-disk", (*suite).fullDisk, false},
	{"slow-disk", (*suite).slowDisk, false},
}

// figure is what was measured, and the most or the least that it may be.
type figure struct {
	name        string
	value       float64
	unit        string
	most, least float64 // 0: no bound
	never       bool    // it must be 0
	speed       bool    // its bound applies only if budget.Enforced
}

func (f figure) missed() bool {
	return f.most > 0 && f.value > f.most || f.least > 0 && f.value < f.least || f.never && f.value != 0
}

func (f figure) String() string {
	text := fmt.Sprintf("%-58s %10.4g %s", f.name, f.value, f.unit)
	switch {
	case f.never:
		text += "  (0)"
	case f.most > 0:
		text += fmt.Sprintf("  (at most %.4g)", f.most)
	case f.least > 0:
		text += fmt.Sprintf("  (at least %.4g)", f.least)
	}
	return text
}

// partMax is how long a part may take beyond what it watches.
const partMax = 5 * time.Minute

func main() {
	s := &suite{}
	flag.StringVar(&s.cairn, "cairn", "", "cairn's binary")
	flag.StringVar(&s.floor, "floor", "", "the bench's floor program")
	flag.StringVar(&s.dir, "dir", "", "empty directory to work in")
	flag.BoolVar(&s.long, "long", false, "watch for as long as a person would who wants to be sure")
	groups := flag.String("groups", "", "control groups to make others in, with spaces between")
	only := flag.String("only", "", "parts to run, with commas between; empty: all")
	flag.Parse()
	s.groups = strings.Fields(*groups)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := s.run(ctx, strings.FieldsFunc(*only, func(r rune) bool { return r == ',' }))
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "small:", err)
		os.Exit(1)
	}
}

// run runs the parts and prints what they found.
func (s *suite) run(ctx context.Context, only []string) error {
	var chosen []part
	for _, p := range parts {
		if len(only) == 0 || slices.Contains(only, p.name) {
			chosen = append(chosen, p)
		}
	}
	if len(chosen) < max(len(only), 1) {
		return fmt.Errorf("-only %s: parts are idle, memory, full-disk, slow-disk", strings.Join(only, ","))
	}
	var aside sync.WaitGroup
	errs := make([]error, len(chosen))
	for i, p := range chosen {
		if p.beside {
			aside.Go(func() { errs[i] = s.one(ctx, p) })
		}
	}
	for i, p := range chosen {
		if !p.beside {
			errs[i] = s.one(ctx, p)
		}
	}
	aside.Wait()
	return errors.Join(errs...)
}

// one runs a part in a directory of its own.
func (s *suite) one(ctx context.Context, p part) error {
	dir := filepath.Join(s.dir, p.name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, s.watched(2*time.Minute, 30*time.Minute)+partMax)
	defer cancel()
	figures, err := p.run(s, ctx, dir)
	text := ""
	for _, f := range figures {
		mark := budget.Mark(!f.missed())
		if f.missed() && (!f.speed || budget.Enforced()) {
			mark, err = "MISSED", errors.Join(err, fmt.Errorf("%s: %v", p.name, f))
		}
		text += fmt.Sprintf("%s %-9s %v\n", mark, p.name, f)
	}
	fmt.Print(text)
	if err != nil {
		return fmt.Errorf("%s: %w", p.name, err)
	}
	return nil
}

// watched is how long something is looked at, in the short form and in the long one.
func (s *suite) watched(short, long time.Duration) time.Duration {
	if s.long {
		return long
	}
	return short
}
