package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"cairn/test/image/machine"
)

// suite is what every part has in hand.
type suite struct {
	built  string // where run has put programs and images
	dir    string
	lan    *machine.LAN
	long   bool
	alone  time.Duration // what one machine takes until clients have used it
	random *rand.Rand
}

// part is one thing that is shown.
type part struct {
	name string
	run  func(s *suite, ctx context.Context, dir string) error
	// beside: it mostly waits, so that it runs beside the others.
	beside bool
	// long: it runs only in the long form, or when it is named.
	long bool
}

var parts = []part{
	{"watchdog", (*suite).watchdog, true, false},
	{"disk", (*suite).disk, false, false},
	{"amd64", (*suite).amd64, false, false},
	{"arm64", (*suite).arm64, false, false},
	{"small", (*suite).small, false, false},
	{"armv7", (*suite).armv7, false, false},
	{"recovery", (*suite).recovery, false, false},
	{"three", (*suite).three, false, false},
	{"tutorial", (*suite).logTutorial, false, false},
	{"services", (*suite).services, false, false},
	{"cuts", (*suite).cuts, false, false},
	{"blackouts", (*suite).blackouts, false, false},
	{"moments", (*suite).moments, false, false},
	{"updates", (*suite).updates, false, false},
	{"rollout", (*suite).rollout, false, true},
}

func main() {
	s := &suite{random: rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 0))}
	flag.StringVar(&s.built, "built", "", "directory with the programs and images")
	flag.StringVar(&s.dir, "dir", "", "empty directory to work in")
	flag.BoolVar(&s.long, "long", false, "cut the power more often, and apply the absolute limits for boot times")
	only := flag.String("only", "", "parts to run, with commas between; empty: all")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := s.run(ctx, strings.FieldsFunc(*only, func(r rune) bool { return r == ',' }))
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

func (s *suite) run(ctx context.Context, only []string) (err error) {
	if s.lan, err = machine.NewLAN(s.dir); err != nil {
		return err
	}
	errs := make([]error, len(parts))
	var beside sync.WaitGroup
	ran := 0
	for i, p := range parts {
		if len(only) > 0 && !slices.Contains(only, p.name) || len(only) == 0 && p.long && !s.long {
			continue
		}
		ran++
		one := func() {
			began := time.Now()
			if err := p.run(s, ctx, filepath.Join(s.dir, p.name)); err != nil {
				errs[i] = fmt.Errorf("%s: %w", p.name, err)
				fmt.Printf("FAIL   %v\n", errs[i])
			}
			fmt.Printf("=== %s took %.0f s\n", p.name, time.Since(began).Seconds())
		}
		if p.beside {
			beside.Go(one)
		} else {
			one()
		}
	}
	beside.Wait()
	if ran < max(len(only), 1) {
		return fmt.Errorf("-only %s: see run for the parts", strings.Join(only, ","))
	}
	return errors.Join(errs...)
}
