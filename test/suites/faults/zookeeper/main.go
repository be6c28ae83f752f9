package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"cairn/test/budget"
	"cairn/test/faults/rounds"
)

const roundMax = time.Minute // far more than a round needs

func main() {
	c := rounds.Parse(append(slices.Clone(kinds), histories)...)
	targets := shortTargets
	if c.Long && budget.Enforced() {
		targets = longTargets
	}
	c.Run(roundMax, func(ctx context.Context) ([]string, error) { return run(ctx, c, targets) })
}

// run does all rounds on one ensemble and removes everything again.
func run(ctx context.Context, c rounds.Command, targets Targets) (missed []string, err error) {
	suite, err := NewSuite(ctx, c.Binary, c.Dir, c.Seed)
	if err != nil {
		return nil, err
	}
	defer func() {
		if closed := suite.Close(); err == nil {
			err = closed
		}
	}()
	for _, s := range c.Steps {
		for i := range s.Count {
			round := suite.History
			if s.Kind != histories {
				round = func(ctx context.Context, seed uint64) error { return suite.Round(ctx, s.Kind, seed) }
			}
			if err := round(ctx, c.Seed+uint64(i)); err != nil {
				suite.last(s.Kind, c.Seed+uint64(i))
				return missed, fmt.Errorf("%s, seed %d: %w", s.Kind, c.Seed+uint64(i), err)
			}
		}
		if s.Kind == histories {
			missed = append(missed, summarizeHistories(suite.results[s.Kind])...)
			continue
		}
		missed = append(missed, summarize(s.Kind, suite.results[s.Kind], targets)...)
	}
	if n := suite.load.probed.Load(); n > 0 {
		fmt.Printf("%d reads behind a sync were judged while boxes failed\n", n)
	}
	return missed, nil
}

// last prints what was found wrong in a round that did not come to its end.
func (s *Suite) last(kind string, seed uint64) {
	_, _, _, violations := s.ledger.Take()
	if len(violations) > 0 {
		fmt.Printf("FAIL %s, seed %d:\n", kind, seed)
		rounds.Print(violations)
	}
}
