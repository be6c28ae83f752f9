package main

import (
	"context"
	"errors"

	"cairn/test/clients"
)

// transform runs a transform under the packaged unit. One of its records exhausts the child's memory.
func (s *suite) transform(ctx context.Context) error {
	deb, err := one(s.packages, ".deb")
	if err != nil {
		return err
	}
	m, err := s.machine(ctx, "transform")
	if err != nil {
		return err
	}
	defer m.off()
	if _, err := m.apt(deb); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*serveMax)
	defer cancel()
	err = clients.Until(ctx, func() error {
		_, err := m.do("cairn", "transform", "list")
		return err
	})
	if err != nil {
		return err
	}
	_, err = m.do("sh", "-ec", `cairn topic create in; cairn produce in 1 1500000000 2
cairn transform create repeat --from in --to out --jq '"x" * .'`)
	if err != nil {
		return err
	}
	return clients.Until(ctx, func() error {
		out, err := m.do("sh", "-ec", "cairn transform status repeat --json; systemctl show cairn --property OOMPolicy,NRestarts")
		return errors.Join(err, reports(out, `"written":2`, `"errors":1`, "OOMPolicy=continue", "NRestarts=0"))
	})
}
