package main

import (
	"context"
	"fmt"
	"os"
	"time"
)

// upgrade stops all nodes of the first release, and starts them with this build. That release had
// no users, and its data must then support them without another restart.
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
	for _, n := range c {
		if err := n.Stop(stopMax); err != nil {
			return err
		}
		n.Use(s.cairn)
	}
	if err := c.start(ctx); err != nil {
		return err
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
