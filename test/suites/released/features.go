package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"cairn/test/clients"
	"cairn/test/harness"
	"cairn/test/nodes/box"
)

// checkFeatures downgrades one of three nodes to the third release, which leaves the node's record of
// features in place. While that node is offline, a feature that it lacks must not start.
func (s *suite) checkFeatures(ctx context.Context) error {
	if s.commit != thirdRelease {
		s.outcome("the release needs no check of its record of features", time.Now(), nil)
		return nil
	}
	home := filepath.Join(s.dir, "features")
	made, err := box.Join("", home, 3)
	if err != nil {
		return err
	}
	all := nodes(made)
	defer all.Kill()
	// await repeats a command until it succeeds or, if refusal is set, fails with that text.
	await := func(refusal string, args ...string) error {
		ctx, cancel := context.WithTimeout(ctx, harness.Timeout)
		defer cancel()
		return clients.Until(ctx, func() error {
			_, err := runOn(ctx, s.new, home, all[0], args...)
			if refusal != "" && err == nil {
				return fmt.Errorf("cairn %s succeeds, want a refusal with %q", strings.Join(args, " "), refusal)
			}
			if refusal != "" && strings.Contains(err.Error(), refusal) {
				return nil
			}
			return err
		})
	}
	stopAfter := func(binary string) error {
		return inOrder(
			func() error { return all.Replace(ctx, 2, binary, false) },
			func() error { return awaitInSync(ctx, all) },
			func() error { return all[2].Stop(stopMax) },
		)
	}
	deadLetters := []string{"group", "alter", "workers", "--config", "errors.deadletterqueue.topic.name=dlq.jobs"}
	s.scenario("a feature waits for a downgraded node that is offline, but not for an upgraded one",
		func() error { return all.Start(ctx, s.new) },
		func() error { return await("", "topic", "create", "jobs", "--if-not-exists") },
		func() error { return stopAfter(s.old) },
		func() error { return await("node 3 is offline and last ran an older release", deadLetters...) },
		func() error { return all[2].Start(ctx) },
		func() error { return stopAfter(s.new) },
		func() error { return await("", deadLetters...) },
	)
	return nil
}
