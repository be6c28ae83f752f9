package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"cairn/test/budget"
	"cairn/test/image/machine"
	"cairn/test/records"
)

const (
	aliveMin = 500 * time.Millisecond
	aliveMax = 5 * time.Second
)

// open are settings by which clients need no login; how clients log in is shown elsewhere.
const open = "lan = true\nanonymous = ['kafka', 'zookeeper']\n"

func (s *suite) rounds(short, long int) int {
	if s.long {
		return long
	}
	return short
}

// cuts has clients work on a machine that loses power, with a random part of what its disk had not
// written yet. They go on when it is back, and nothing that was acknowledged may be missing. The
// records are small and go to many partitions, so every cut leaves a commit journal to replay.
func (s *suite) cuts(ctx context.Context, dir string) error {
	rounds := s.rounds(1, 5)
	ctx, cancel := context.WithTimeout(ctx, time.Duration(5+2*rounds)*time.Minute)
	defer cancel()
	machines, err := s.machines(dir, 1, open)
	if err != nil {
		return err
	}
	defer cut(machines)
	if err := together(ctx, machines); err != nil {
		return err
	}
	limit := budget.BootAfterPowerCut(machines[0].Alone(), manyPartitions)
	l, err := startLoad(ctx, machines, manyPartitions, records.Steady.Pace)
	if err != nil {
		return err
	}
	defer l.close()
	for round := range rounds {
		if err := awaitJournals(ctx, machines, l.acknowledged); err != nil {
			return fmt.Errorf("before cut %d: %w", round+1, err)
		}
		lost, err := s.cutSoon(ctx, machines)
		if err != nil {
			return err
		}
		l.records.Hold()
		err = together(ctx, machines)
		served := machines[0].Alone()
		if err == nil {
			err = errors.Join(l.check(ctx), checkReplayed(ctx, machines))
		}
		l.records.Release()
		if err != nil {
			return fmt.Errorf("after cut %d: %w", round+1, err)
		}
		records, _ := l.ledger.Totals()
		what := fmt.Sprintf("cut %d, with %d kB unflushed and %d records and %d znodes acknowledged: serves again", round+1, lost>>10, records, l.session.Znodes())
		if err := budget.CheckTime(what, served, limit); err != nil {
			return err
		}
	}
	if err := l.rest(ctx); err != nil {
		return err
	}
	data, err := switchedOff(ctx, machines, dir)
	if err != nil {
		return err
	}
	if err := l.judge(data); err != nil {
		return err
	}
	records, _ := l.ledger.Totals()
	fmt.Printf("ok     the file system is whole, and each of %d acknowledged records is there once and in order\n", records)
	return nil
}

// blackouts takes the power away from all three machines of a cluster at once, while clients write.
func (s *suite) blackouts(ctx context.Context, dir string) error {
	if err := s.measure(ctx, dir); err != nil {
		return err
	}
	rounds := s.rounds(1, 5)
	ctx, cancel := context.WithTimeout(ctx, time.Duration(4+2*rounds)*time.Minute)
	defer cancel()
	secret, err := s.command(ctx, "cairn", "cluster", "secret", "new")
	if err != nil {
		return err
	}
	machines, err := s.machines(dir, 3, fmt.Sprintf("%ssecret = %q\nexpect = 3\n", open, strings.TrimSpace(string(secret))))
	if err != nil {
		return err
	}
	defer cut(machines)
	if err := together(ctx, machines); err != nil {
		return err
	}
	c := &chronicle{moment: func() int { return 0 }}
	for round := range rounds {
		lost, err := s.cutWriting(ctx, c, machines)
		if err != nil {
			return err
		}
		if err := together(ctx, machines); err != nil {
			return fmt.Errorf("after blackout %d: %w", round+1, err)
		}
		records, znodes := c.totals()
		what := fmt.Sprintf("blackout %d, with %d kB unflushed and %d records and %d znodes acknowledged: all serve", round+1, lost>>10, records, znodes)
		if err := budget.CheckTime(what, youngest(machines), budget.BootOfThree(s.alone)); err != nil {
			return err
		}
		if err := checkReplayed(ctx, machines); err != nil {
			return fmt.Errorf("after blackout %d: %w", round+1, err)
		}
		for i, m := range machines {
			if err := c.find(ctx, 0, m.Address+":9092", m.Address+":2181"); err != nil {
				return fmt.Errorf("after blackout %d, at machine %d: %w", round+1, i+1, err)
			}
		}
	}
	if _, err := switchedOff(ctx, machines, dir); err != nil {
		return err
	}
	fmt.Println("ok     the file systems are whole, and nothing that was acknowledged is missing at any machine")
	return nil
}

// cutWriting cuts the power once clients have written something more, and the commit journals hold
// records.
func (s *suite) cutWriting(ctx context.Context, c *chronicle, machines []*machine.Machine) (lost int, err error) {
	var hosts []string
	for _, m := range machines {
		hosts = append(hosts, m.Address)
	}
	records, znodes := c.totals()
	writing, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan error, 1)
	go func() { done <- c.write(writing, hosts...) }()
	for {
		if r, z := c.totals(); r > records && z > znodes {
			break
		}
		select {
		case err := <-done:
			return 0, fmt.Errorf("clients cannot write: %w", errors.Join(err, ctx.Err()))
		case <-time.After(pollPace):
		}
	}
	if err = awaitJournals(ctx, machines, func() int { records, _ := c.totals(); return records }); err == nil {
		lost, err = s.cutSoon(ctx, machines)
	}
	stop()
	<-done //nolint:errcheck // they may have noticed
	return lost, err
}

// cutSoon takes the power away at a random moment, and returns how many bytes were not flushed then.
func (s *suite) cutSoon(ctx context.Context, machines []*machine.Machine) (unflushed int, err error) {
	select {
	case <-time.After(aliveMin + time.Duration(s.random.Int64N(int64(aliveMax-aliveMin)))):
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	for _, m := range machines {
		unflushed += m.Disk().Unflushed()
		err = errors.Join(err, m.Cut(s.random))
	}
	return unflushed, err
}

// switchedOff switches machines off at their buttons, and copies their nodes' data.
func switchedOff(ctx context.Context, machines []*machine.Machine, dir string) (data []string, err error) {
	for _, m := range machines {
		if err := m.Monitor.Do("system_powerdown", nil); err != nil {
			return nil, err
		}
	}
	for i, m := range machines {
		if err := m.Ended(ctx); err != nil {
			return nil, err
		}
		one, err := unpack(ctx, m.Disk(), filepath.Join(dir, fmt.Sprint("data-", i+1)))
		if err != nil {
			return nil, err
		}
		data = append(data, one)
	}
	return data, nil
}
