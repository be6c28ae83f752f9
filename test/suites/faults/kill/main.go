package main

import (
	"context"
	"fmt"
	"time"

	"cairn/test/faults/rounds"
)

const roundMax = 10 * time.Second // far more than a round needs

func main() {
	c := rounds.Parse("kill")
	fmt.Printf("seed %d\n", c.Seed)
	c.Run(roundMax, func(ctx context.Context) ([]string, error) {
		suite, err := NewSuite(c.Binary, c.Dir, c.Seed)
		if err != nil {
			return nil, err
		}
		if err := suite.Run(ctx, c.Rounds()); err != nil {
			suite.ledger.Violation("the suite could not go on: %v", err)
			suite.report("the suite comes to its end")
		}
		fmt.Printf("%d passed, %d failed\n", suite.passed, suite.failed)
		if suite.failed > 0 {
			return []string{fmt.Sprintf("%d checks failed; the same kills again: SEED=%d", suite.failed, c.Seed)}, nil
		}
		return nil, nil
	})
}
