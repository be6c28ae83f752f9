package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

// suite holds one released build beside the new one.
type suite struct {
	report
	old, new string // binaries
	commit   string // of old
	dir      string
	long     bool
	helps    map[string]commands // by binary
}

// parts of the suite, in their order.
var parts = []struct {
	name  string
	run   func(*suite, context.Context) error
	since string // the first release to which the part applies; empty: every one
}{
	{"data", (*suite).checkData, ""},
	{"floor", (*suite).checkFloor, ""},
	{"journal", (*suite).checkJournal, previousRelease},
	{"upgrade", (*suite).checkUpgrades, previousRelease},
	{"connectors", (*suite).checkConnectors, thirdRelease},
	{"services", (*suite).checkServices, fourthRelease},
	{"witness", (*suite).checkWitness, previousRelease},
	{"time", (*suite).checkClusterTime, fifthRelease},
	{"periods", (*suite).checkPeriods, fifthRelease},
	{"mosquitto", (*suite).checkImportedUsers, fifthRelease},
	{"orders", (*suite).checkOrders, fifthRelease},
	{"settings", (*suite).checkSettings, ""},
	{"surface", (*suite).checkSurface, previousRelease},
}

func main() {
	s := &suite{helps: map[string]commands{}}
	flag.StringVar(&s.old, "old", "", "binary of the released build")
	flag.StringVar(&s.new, "new", "", "binary of the new build")
	flag.StringVar(&s.commit, "commit", "", "the released commit, as in releases.txt")
	flag.StringVar(&s.dir, "dir", "", "empty directory to work in")
	flag.BoolVar(&s.long, "long", false, "upgrade more often")
	only := flag.String("only", "", "parts to run, with commas between; empty: all of "+strings.Join(names(), ","))
	flag.Parse()
	chosen := names()
	if *only != "" {
		chosen = strings.Split(*only, ",")
	}
	for _, name := range chosen {
		if !slices.Contains(names(), name) {
			fmt.Fprintf(os.Stderr, "-only %s: there is no part %q; there are %s\n", *only, name, strings.Join(names(), ", "))
			os.Exit(2)
		}
	}
	if s.old == "" || s.new == "" || s.commit == "" || s.dir == "" {
		flag.Usage()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	for _, part := range parts {
		if !slices.Contains(chosen, part.name) || ctx.Err() != nil {
			continue
		}
		if !s.atLeast(part.since) {
			s.outcome("the part "+part.name+" does not apply to the release", time.Now(), nil)
			continue
		}
		if err := part.run(s, ctx); err != nil {
			s.failed++
			fmt.Printf("FAIL %s: %v\n", part.name, err)
		}
	}
	fmt.Printf("beside %s: %d passed, %d failed\n", s.commit, s.passed, s.failed)
	if s.failed > 0 || s.passed == 0 || ctx.Err() != nil {
		os.Exit(1)
	}
}

func names() (all []string) {
	for _, part := range parts {
		all = append(all, part.name)
	}
	return all
}
