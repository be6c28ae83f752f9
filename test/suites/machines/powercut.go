package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"cairn/test/budget"
)

// powerCut restarts a cluster at new addresses: all machines at once, and then with one of them
// late, so that the others have a leader before it returns.
func (s *suite) powerCut(ctx context.Context, dir string) (err error) {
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
	if err := l.restartMoved(ctx, 3, "a power cut gives all machines new addresses"); err != nil {
		return err
	}
	return l.restartMoved(ctx, 2, "the same, and one machine starts after the others are ready")
}

// firewall forms a cluster behind firewalls that open the documented ports only, and restarts it at
// new addresses.
func (s *suite) firewall(ctx context.Context, dir string) (err error) {
	l, err := newSite(s.cairn, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.end()) }()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	for range 3 {
		m, err := l.add(0, l.founds(3)...)
		if err != nil {
			return err
		}
		if err := errors.Join(command(firewallRules, "ip", "netns", "exec", m.network, "nft", "-f", "-"), m.on()); err != nil {
			return err
		}
	}
	if _, err := whole(ctx, l.machines); err != nil {
		return err
	}
	return l.restartMoved(ctx, 3, "behind firewalls, a power cut gives all machines new addresses")
}

// firewallRules are what ufw and firewalld make of the profiles in cairn's packages.
const firewallRules = `table inet firewall {
	chain in {
		type filter hook input priority 0; policy drop
		iif lo accept
		ct state established,related accept
		meta l4proto { icmp, igmp, ipv6-icmp } accept
		udp dport 5353 accept
		tcp dport { 2181, 9092, 9600, 9601 } accept
	}
}
`

// restartMoved cuts the power of all machines and gives them new addresses. The first ones start at
// once, and the others when those are ready.
func (s *site) restartMoved(ctx context.Context, first int, what string) error {
	if err := reported(ctx, s.machines); err != nil {
		return err
	}
	for _, m := range s.machines {
		m.off()
		if err := m.move(); err != nil {
			return err
		}
	}
	began := time.Now()
	for _, wave := range [][]*machine{s.machines[:first], s.machines[first:]} {
		for _, m := range wave {
			if err := m.on(); err != nil {
				return err
			}
		}
		for _, m := range wave {
			if err := until(ctx, budget.Limit(budget.AddressChange), m.ready); err != nil {
				return fmt.Errorf("%s: %s is not ready: %w", what, m.network, err)
			}
		}
	}
	if err := reported(ctx, s.machines); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	if _, err := whole(ctx, s.machines); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return budget.CheckTime(what, time.Since(began), budget.AddressChange)
}
