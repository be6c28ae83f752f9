package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/budget"
)

// A client's answers are compared over several turns, in each of which it is alone once and beside
// each disturbance once: what else the machine does is the same for all.
const (
	turnsShort = 3
	turnsLong  = 15
	turnLasts  = 4 * time.Second
	pace       = 2 * time.Millisecond // between two records
)

// disturbance is what goes on beside the client. Its function returns when ctx ends.
type disturbance struct {
	name string
	run  func(ctx context.Context) error
}

// compare has a client write record after record, and compares its 99th percentile beside each
// disturbance with that without.
func (s *suite) compare(ctx context.Context, client *kgo.Client, beside []disturbance) error {
	turns := turnsShort
	if s.long {
		turns = turnsLong
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "other", Value: []byte("x")}).FirstErr(); err != nil {
		return err
	}
	beside = append([]disturbance{{"alone", func(ctx context.Context) error { <-ctx.Done(); return nil }}}, beside...)
	waits := make([][]time.Duration, len(beside))
	for range turns {
		for i, d := range beside {
			turn, cancel := context.WithTimeout(ctx, turnLasts)
			ended := make(chan error, 1)
			go func() { ended <- d.run(turn) }()
			for turn.Err() == nil {
				began := time.Now()
				if err := client.ProduceSync(ctx, &kgo.Record{Topic: "other", Value: []byte("x")}).FirstErr(); err != nil {
					cancel()
					return errors.Join(fmt.Errorf("%s: %w", d.name, err), <-ended)
				}
				waits[i] = append(waits[i], time.Since(began))
				time.Sleep(pace)
			}
			cancel()
			if err := <-ended; err != nil {
				return fmt.Errorf("%s: %w", d.name, err)
			}
		}
	}
	calm := time.Duration(0)
	for i, d := range beside {
		slices.Sort(waits[i])
		p50, p99 := waits[i][len(waits[i])/2], waits[i][len(waits[i])*99/100]
		var err error
		if i == 0 {
			calm = p99
		} else if budget.Enforced() && p99 > budget.DisturbedRatio*calm+budget.DisturbedSlack {
			err = fmt.Errorf("more than %d times as long as alone", budget.DisturbedRatio)
		}
		s.outcome(fmt.Sprintf("another client, %-42s half within %5.1f ms, 99 %% within %5.1f ms", strings.TrimSpace(d.name)+":", millis(p50), millis(p99)), err)
	}
	return nil
}

func millis(d time.Duration) float64 { return d.Seconds() * 1000 }
