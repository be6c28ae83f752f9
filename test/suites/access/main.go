package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// suite is what every part has in hand.
type suite struct {
	cairn, dir     string
	old            string // the first release
	long           bool
	passed, failed int
}

var parts = []struct {
	name string
	run  func(s *suite, ctx context.Context, dir string) error
}{
	{"strangers", (*suite).unauthenticated},
	{"greedy", (*suite).greedy},
	{"changes", (*suite).changes},
	{"upgrade", (*suite).upgrade},
}

func main() {
	s := &suite{}
	flag.StringVar(&s.cairn, "cairn", "", "cairn's binary")
	flag.StringVar(&s.old, "old", "", "binary of the first release")
	flag.StringVar(&s.dir, "dir", "", "empty directory to work in")
	flag.BoolVar(&s.long, "long", false, "measure longer")
	only := flag.String("only", "", "parts to run, with commas between; empty: all")
	var c crowd
	flag.StringVar(&c.Kind, "crowd", "", "be a crowd of this kind instead")
	flag.StringVar(&c.Address, "at", "", "where")
	flag.StringVar(&c.Keys, "keys", "", "folder with certificates for it")
	flag.StringVar(&c.User, "user", "", "user that it logs in as")
	flag.DurationVar(&c.Lasts, "lasts", 0, "and how long")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if c.Kind != "" {
		if err := c.come(ctx); err != nil {
			fmt.Fprintln(os.Stderr, "crowd:", err)
			os.Exit(1)
		}
		return
	}
	chosen := strings.FieldsFunc(*only, func(r rune) bool { return r == ',' })
	for _, p := range parts {
		if len(chosen) > 0 && !slices.Contains(chosen, p.name) || ctx.Err() != nil {
			continue
		}
		if err := p.run(s, ctx, filepath.Join(s.dir, p.name)); err != nil {
			s.outcome(p.name, err)
		}
	}
	fmt.Printf("%d passed, %d failed\n", s.passed, s.failed)
	if s.failed > 0 || s.passed == 0 || ctx.Err() != nil {
		os.Exit(1)
	}
}

// outcome prints how a case went.
func (s *suite) outcome(what string, err error) {
	if err != nil {
		s.failed++
		fmt.Printf("FAIL   %s: %v\n", what, err)
		return
	}
	s.passed++
	fmt.Printf("ok     %s\n", what)
}
