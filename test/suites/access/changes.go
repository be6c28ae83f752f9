package main

import (
	"context"
	"fmt"
	"os"
	"time"
)

const stopMax = 30 * time.Second

// changes has nodes of a cluster end in every way. What it knows of clients must stay, and every
// client must get in that reaches a node.
func (s *suite) changes(ctx context.Context, dir string) error {
	c, err := newCluster(s.cairn, dir, 3, accountSettings...)
	if err != nil {
		return err
	}
	defer c.kill()
	if err := c.start(ctx); err != nil {
		return err
	}
	a, err := c.open(ctx)
	if err != nil {
		return err
	}
	s.outcome("every node knows users, ACLs, quotas and tokens", a.same(ctx))
	for _, one := range []struct {
		name string
		do   func(context.Context) error
	}{
		{"each node is killed, the leader among them", func(ctx context.Context) error { return c.each(ctx, func(n *node) error { n.Kill(); return nil }) }},
		{"each node is restarted", func(ctx context.Context) error { return c.each(ctx, func(n *node) error { return n.Stop(stopMax) }) }},
		{"all nodes are killed at once", func(ctx context.Context) error { c.kill(); return c.start(ctx) }},
		{"a node loses its disk", func(ctx context.Context) error {
			return c[2:].each(ctx, func(n *node) error { n.Kill(); return os.RemoveAll(n.Data()) })
		}},
	} {
		end := a.watch()
		err := one.do(ctx)
		if err == nil {
			err = a.same(ctx)
		}
		if saw := end(); err == nil {
			err = saw
		}
		s.outcome(one.name+": all of it is there, and nobody is refused", err)
	}
	last, err := a.leaves(ctx)
	s.outcome(fmt.Sprintf("a deleted user is gone from every node after %.0f ms", millis(last)), err)
	return nil
}

// each ends one node after the other, and starts it again.
func (c cluster) each(ctx context.Context, end func(*node) error) error {
	for i, n := range c {
		if err := end(n); err != nil {
			return fmt.Errorf("node %d: %w", i+1, err)
		}
		if err := (cluster{n}).start(ctx); err != nil {
			return fmt.Errorf("node %d: %w", i+1, err)
		}
	}
	return nil
}
