package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"
)

// upgrade replaces nodes of the first release one by one. It shows secrets to ZooKeeper's clients, so
// there can be no users before the last of its nodes has gone; after that there are, at once and
// without another restart.
func (s *suite) upgrade(ctx context.Context, dir string) error {
	c, err := newCluster(s.old, dir, 3, accountSettings...)
	if err != nil {
		return err
	}
	defer c.kill()
	if err := c.start(ctx); err != nil {
		return err
	}
	// The first release knows no such setting, and reads past it.
	if err := os.Setenv("CAIRN_HEED_SETTINGS", "true"); err != nil {
		return err
	}
	defer func() { _ = os.Unsetenv("CAIRN_HEED_SETTINGS") }()
	for i, n := range c {
		if err := n.Stop(stopMax); err != nil {
			return err
		}
		n.Use(s.cairn)
		if err := (cluster{n}).start(ctx); err != nil {
			return fmt.Errorf("node %d: %w", i+1, err)
		}
		if i < len(c)-1 {
			err := n.user(ctx, "early", rightPassword, "")
			if err != nil && strings.Contains(err.Error(), "older version") {
				err = nil
			} else {
				err = fmt.Errorf("user create: %w", err)
			}
			s.outcome(fmt.Sprintf("with %d of %d nodes upgraded there are no users yet", i+1, len(c)), err)
		}
	}
	began := time.Now()
	a, err := c.open(ctx)
	if err != nil {
		return err
	}
	if err := a.same(ctx); err != nil {
		return err
	}
	s.outcome(fmt.Sprintf("once all are upgraded, users log in everywhere after %.1f s", time.Since(began).Seconds()), nil)
	return nil
}
