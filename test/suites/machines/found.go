package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"cairn/test/budget"
)

// found founds clusters of three, five and nine machines that are started within a second, while a
// third of the multicast packets is lost and some machines lose power.
func (s *suite) found(ctx context.Context, dir string) error {
	rounds := 5
	if s.long {
		rounds = 100
	}
	slow := 0
	for round := range rounds {
		count := []int{3, 5, 9}[round%3]
		took, cuts, err := s.foundOnce(ctx, filepath.Join(dir, fmt.Sprint(round)), count)
		if err != nil {
			return fmt.Errorf("round %d, %d machines, %d lost power: %w", round+1, count, cuts, err)
		}
		mark := "ok    "
		if took > budget.Bootstrap {
			slow++
			mark = "slow  "
		}
		fmt.Printf("%s %d machines found a cluster, %d lost power meanwhile %34.1f s\n", mark, count, cuts, took.Seconds())
	}
	if budget.Enforced() && slow*100 > rounds {
		return fmt.Errorf("%d of %d clusters took longer than %v", slow, rounds, budget.Bootstrap)
	}
	return nil
}

func (s *suite) foundOnce(ctx context.Context, dir string, count int) (took time.Duration, cuts int, err error) {
	l, err := newSite(s.cairn, dir)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, l.end()) }()
	for range count {
		m, err := l.add(0, l.founds(count)...)
		if err == nil {
			err = m.loseMulticast(30)
		}
		if err != nil {
			return 0, 0, err
		}
	}
	for _, m := range l.machines {
		if err := m.on(); err != nil {
			return 0, 0, err
		}
		pause(ctx, time.Second/time.Duration(count))
	}
	cuts = rand.IntN(count)
	for range cuts {
		pause(ctx, time.Duration(rand.IntN(3000))*time.Millisecond)
		m := l.machines[rand.IntN(count)]
		m.off()
		pause(ctx, time.Duration(rand.IntN(1000))*time.Millisecond)
		if err := m.on(); err != nil {
			return 0, cuts, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	took, err = whole(ctx, l.machines)
	if err == nil {
		err = os.RemoveAll(dir)
	}
	return took, cuts, err
}

// lateLink has machines behind two switches that are connected after 40 seconds. One machine knows
// no IPv6.
func (s *suite) lateLink(ctx context.Context, dir string) (err error) {
	l, err := newSite(s.cairn, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.end(), l.ip("link del "+l.bridge(1)+"\n")) }()
	if err := l.ip(fmt.Sprintf("link add %s type bridge\nlink set %s up\n", l.bridge(1), l.bridge(1))); err != nil {
		return err
	}
	for i := range 3 {
		m, err := l.add(i/2, l.founds(3)...)
		if err == nil && i == 0 {
			err = m.inside("sysctl", "-q", "-w", "net.ipv6.conf.all.disable_ipv6=1").Run()
		}
		if err == nil {
			err = m.on()
		}
		if err != nil {
			return err
		}
	}
	pause(ctx, 40*time.Second)
	c, err := l.machines[0].cluster()
	if err != nil || !strings.Contains(c.Problem, "1 more of 3 machines") {
		return fmt.Errorf("a machine that waits for the third says %q, %w", c.Problem, err)
	}
	if err := l.ip(fmt.Sprintf("link add up%d type veth peer name down%d\nlink set up%d master %s up\nlink set down%d master %s up\n",
		l.number, l.number, l.number, l.bridge(0), l.number, l.bridge(1))); err != nil {
		return err
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if _, err := whole(ctx, l.machines); err != nil {
		return err
	}
	return budget.CheckTime("three machines found a cluster once their switches are connected", time.Since(began), budget.Bootstrap)
}

// dies has one of three machines die for good while they found a cluster. The others say whom they
// miss, and found it with its replacement.
func (s *suite) dies(ctx context.Context, dir string) (err error) {
	l, err := newSite(s.cairn, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.end()) }()
	if err := l.switchOn(3, l.founds(3)...); err != nil {
		return err
	}
	if err := until(ctx, time.Minute, func() bool { // they have promised
		_, err := os.Stat(filepath.Join(l.machines[0].data, "formation.json"))
		return err == nil
	}); err != nil {
		return err
	}
	dead := l.machines[2]
	dead.off()
	l.machines = l.machines[:2]
	pause(ctx, 10*time.Second)
	reported := ""
	if c, err := l.machines[0].cluster(); err == nil {
		reported = c.Problem
		if reported != "" && !strings.Contains(reported, dead.address()) {
			return fmt.Errorf("a machine that waits for %s says %q", dead.address(), reported)
		}
	}
	fmt.Printf("ok     the others say: %s\n", reported)
	l.machines = append(l.machines, dead)
	fresh, err := l.add(0, l.founds(3)...)
	if err == nil {
		err = fresh.on()
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	took, err := member(ctx, fresh)
	if err != nil {
		return err
	}
	return budget.CheckTime("a machine that died for good is replaced while a cluster is founded", took, budget.BootstrapReplaced)
}

// member waits until a machine belongs to a cluster and serves.
func member(ctx context.Context, m *machine) (time.Duration, error) {
	err := until(ctx, 3*time.Minute, m.ready)
	return time.Since(m.started), err
}

func until(ctx context.Context, most time.Duration, f func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	for !f() {
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
