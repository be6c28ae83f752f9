package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/ensemble"
	"cairn/test/budget"
	"cairn/test/clients"
)

// awayMs is cairn.rebalance.away.ms: nobody is to wait for ten minutes here.
const awayMs = "10000"

// disks has a node that votes lose its disk, and then another one die and be replaced, while
// clients work. Nobody does more than switch machines on, and nothing that was acknowledged is
// missing.
func (s *suite) disks(ctx context.Context, dir string) (err error) {
	l, err := newSite(s.cairn, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.end()) }()
	ctx, cancel := context.WithTimeout(ctx, 8*time.Minute)
	defer cancel()
	if err := l.begin(ctx, 3); err != nil {
		return err
	}
	if err := l.hurry(ctx); err != nil {
		return err
	}
	requested := l.at("9092")
	load, err := clients.Start(ctx, requested, l.at("2181"))
	if err != nil {
		return fmt.Errorf("clients do not start: %w", err)
	}
	defer load.Close()
	pause(ctx, 3*time.Second)

	wiped := l.machines[2]
	wiped.off()
	if err := os.RemoveAll(wiped.data); err != nil {
		return err
	}
	if err := l.joined(ctx, load, wiped, "a node that votes has lost its disk"); err != nil {
		return err
	}
	if err := l.remove(l.machines[1]); err != nil {
		return err
	}
	fresh, err := l.add(0, "--secret-file", l.secret)
	if err != nil {
		return err
	}
	requested[1] = fresh.address() + ":9092" // whom load.Whole asks
	if err := l.joined(ctx, load, fresh, "a node is replaced by another machine"); err != nil {
		return err
	}
	var data []string
	for _, m := range l.machines {
		data = append(data, m.data)
	}
	if err := load.Judge(ctx, data); err != nil {
		return err
	}
	if faults := load.Faults(); len(faults) > 0 {
		return fmt.Errorf("%d faults, the first: %s", len(faults), faults[0])
	}
	fmt.Println("ok     nothing that was acknowledged is missing, and all replicas are equal")
	return l.exchanged(ctx, fresh) // for minutes it has no vote yet: the others can do without it
}

// exchanged switches a machine off, and another one on that gets its address. The first then comes
// back with its data, at another address.
func (s *site) exchanged(ctx context.Context, first *machine) error {
	first.off()
	host := first.host
	if err := first.move(); err != nil {
		return err
	}
	other, err := s.add(0, "--secret-file", s.secret)
	if err == nil {
		err = other.settle(host)
	}
	for _, m := range []*machine{other, first} {
		if err == nil {
			err = m.on()
		}
		if err == nil {
			_, err = member(ctx, m)
		}
	}
	if err != nil {
		return fmt.Errorf("a machine got the address of another one that was off: %w", err)
	}
	known := func() bool {
		c, err := other.cluster()
		return err == nil && slices.ContainsFunc(c.Members, func(m ensemble.ClusterMember) bool { return m.Alive && m.Peer == first.address()+":9601" })
	}
	if err := until(ctx, budget.Limit(budget.Rejoin), known); err != nil {
		return fmt.Errorf("the others do not know where a machine is whose address another one got: %w", err)
	}
	return budget.CheckTime("a machine is back with its data, and another one has its address", time.Since(first.started), budget.Rejoin)
}

// at are the machines' addresses at a port.
func (s *site) at(port string) (all []string) {
	for _, m := range s.machines {
		all = append(all, m.address()+":"+port)
	}
	return all
}

// hurry has lost replicas made anew soon.
func (s *site) hurry(ctx context.Context) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(s.at("9092")...))
	if err != nil {
		return err
	}
	defer c.Close()
	value := awayMs
	responses, err := kadm.NewClient(c).AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "cairn.rebalance.away.ms", Value: &value}})
	for _, a := range responses {
		err = errors.Join(err, a.Err)
	}
	return err
}

// joined switches a machine on that has nothing but the secret, and waits until all is as it was.
func (s *site) joined(ctx context.Context, load *clients.Clients, m *machine, what string) error {
	if err := m.on(); err != nil {
		return err
	}
	took, err := member(ctx, m)
	if err != nil {
		c, _ := m.cluster()
		return fmt.Errorf("%s: it does not belong again: %w; it says %q", what, err, c.Problem)
	}
	if err := budget.CheckTime(what+", and the machine serves", took, budget.Rejoin); err != nil {
		return err
	}
	if err := load.Whole(ctx); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return budget.CheckTime(what+", and every partition is whole", time.Since(m.started), budget.Replication)
}
