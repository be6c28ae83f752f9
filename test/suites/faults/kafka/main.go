package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/test/faults/rounds"
	"cairn/test/records"
)

const roundMax = 4 * time.Minute // far more than a round needs

// The load of the two forms.
var (
	shortShape = Shape{Topics: 6, Partitions: 2, Keys: 6 * 2 * records.ProducersCount * 2, DiskMB: 256, Java: 1}
	longShape  = Shape{Topics: 20, Partitions: 3, Keys: 20 * 3 * records.ProducersCount * 2, DiskMB: 1536, Java: 2}
)

func main() {
	classpath := flag.String("java", "", "classpath of Kafka's jars; without it there are no Java producers")
	without := flag.String("without", "", "kinds that mixed leaves out, with commas between")
	c := rounds.Parse(append(slices.Clone(kinds), mixed)...)
	c.Run(roundMax, func(ctx context.Context) ([]string, error) {
		return run(ctx, c, *classpath, strings.Split(*without, ","))
	})
}

// run does all rounds on one ensemble and removes everything again but its directory.
func run(ctx context.Context, c rounds.Command, classpath string, without []string) (missed []string, err error) {
	shape, disks := shortShape, false
	if c.Long {
		shape = longShape
	}
	for _, s := range c.Steps {
		disks = disks || s.Kind == "full" || s.Kind == mixed
	}
	if !disks {
		shape.DiskMB = 0
	}
	if classpath == "" {
		shape.Java = 0
	}
	suite, err := NewSuite(ctx, c.Binary, classpath, c.Dir, shape, c.Seed)
	if err != nil {
		return nil, err
	}
	suite.without = without
	defer func() {
		missed = suite.summarize()
		err = errors.Join(err, suite.Close())
	}()
	for _, s := range c.Steps {
		if s.Kind == "full" && suite.disks == nil {
			return nil, errors.New("the boxes of the earlier run have no disks of their own to fill")
		}
		for range s.Count {
			if err := suite.Round(ctx, s.Kind); err != nil {
				return nil, fmt.Errorf("%s, seed %d: %w", s.Kind, suite.state.Seed+uint64(suite.state.Rounds)-1, err)
			}
		}
	}
	return nil, suite.Finish(ctx)
}
