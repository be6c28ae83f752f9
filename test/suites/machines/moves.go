package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/budget"
)

// moves gives the machines of a cluster other addresses, first one of them and then all at once.
func (s *suite) moves(ctx context.Context, dir string) (err error) {
	l, err := newSite(s.cairn, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.end()) }()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	if err := l.begin(ctx, 3); err != nil {
		return err
	}
	if err := reported(ctx, l.machines); err != nil {
		return err
	}
	for _, which := range []struct {
		what     string
		machines []*machine
	}{{"one machine has another address", l.machines[:1]}, {"all machines have other addresses", l.machines}} {
		began := time.Now()
		for _, m := range which.machines {
			if err := m.move(); err != nil {
				return err
			}
		}
		if err := reported(ctx, l.machines); err != nil {
			return fmt.Errorf("%s: %w", which.what, err)
		}
		if _, err := whole(ctx, l.machines); err != nil {
			return fmt.Errorf("%s: %w", which.what, err)
		}
		if err := budget.CheckTime(which.what+", and nodes and clients know them", time.Since(began), budget.AddressChange); err != nil {
			return err
		}
	}
	first := l.machines[0]
	if out, err := first.inside(s.cairn, "cluster", "invite").CombinedOutput(); err != nil || !strings.Contains(string(out), first.address()+":") {
		return fmt.Errorf("cairn cluster invite does not name the new address %s: %s, %w", first.address(), out, err)
	}
	began := time.Now()
	if err := swap(l.machines[0], l.machines[1]); err != nil {
		return err
	}
	if err := reported(ctx, l.machines); err != nil {
		return fmt.Errorf("two machines have each other's address: %w", err)
	}
	if _, err := whole(ctx, l.machines); err != nil {
		return fmt.Errorf("two machines have each other's address: %w", err)
	}
	return budget.CheckTime("two machines have each other's address, and nodes and clients know it", time.Since(began), budget.AddressChange)
}

// swap gives each machine the other one's address.
func swap(a, b *machine) error {
	was := []string{a.address(), b.address()}
	a.host, b.host = b.host, a.host
	return errors.Join(
		a.ip(fmt.Sprintf("addr del %s/24 dev eth0\n", was[0])), b.ip(fmt.Sprintf("addr del %s/24 dev eth0\n", was[1])),
		a.ip(fmt.Sprintf("addr add %s/24 dev eth0\n", a.address())), b.ip(fmt.Sprintf("addr add %s/24 dev eth0\n", b.address())))
}

// reported waits until clients of each machine are told where all of them are.
func reported(ctx context.Context, machines []*machine) error {
	var want []string
	for _, m := range machines {
		want = append(want, m.address())
	}
	slices.Sort(want)
	for _, m := range machines {
		last := ""
		if err := until(ctx, 3*time.Minute, func() bool {
			hosts, err := brokers(ctx, m.address()+":9092")
			last = fmt.Sprint(hosts, err)
			return err == nil && slices.Equal(hosts, want)
		}); err != nil {
			return fmt.Errorf("clients of %s are told %s, want %s: %w", m.address(), last, strings.Join(want, " "), err)
		}
	}
	return nil
}

func brokers(ctx context.Context, seed string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	c, err := kgo.NewClient(kgo.SeedBrokers(seed))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	all, err := kadm.NewClient(c).ListBrokers(ctx)
	if err != nil {
		return nil, err
	}
	var hosts []string
	for _, b := range all {
		hosts = append(hosts, b.Host)
	}
	slices.Sort(hosts)
	return hosts, nil
}
