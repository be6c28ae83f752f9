package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// downtime is how long the node appears to have been switched off.
const downtime = 48 * time.Hour

// checkClusterTime has the release save an unconfirmed step of the clock. The new build must not count
// that step towards expiry until an admin confirms the time.
func (s *suite) checkClusterTime(ctx context.Context) error {
	n, err := s.newStandalone("time")
	if err != nil {
		return err
	}
	defer n.Kill()
	unconfirmed := func(want time.Duration) step {
		return func() error { return eventually(ctx, func() error { return compareUnconfirmed(ctx, n, want) }) }
	}
	s.scenario("the cluster's time keeps an unconfirmed step until an admin confirms it",
		n.start(ctx, s.old), n.stop(),
		func() error { return backdate(n.Data()) },
		n.start(ctx, s.old), unconfirmed(downtime), n.stop(),
		n.start(ctx, s.new), unconfirmed(downtime),
		n.run(ctx, "cluster confirm-time --yes"), unconfirmed(0),
	)
	return nil
}

// backdate simulates the downtime. Without a saved time, the release goes by the age of its files.
func backdate(data string) error {
	if err := os.RemoveAll(filepath.Join(data, "cluster-time")); err != nil {
		return err
	}
	then := time.Now().Add(-downtime)
	return filepath.WalkDir(data, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Chtimes(path, then, then)
	})
}

// compareUnconfirmed compares whole hours, because each restart adds a small step.
func compareUnconfirmed(ctx context.Context, n *standalone, want time.Duration) error {
	out, err := runOn(ctx, n.build, n.home, n.Node, "cluster", "time", "--json")
	if err != nil {
		return err
	}
	var state struct {
		Source      string
		Unconfirmed json.Number `json:"unconfirmed_ms"`
	}
	if err := json.Unmarshal([]byte(out), &state); err != nil {
		return err
	}
	if state.Source == "ntp" && want > 0 {
		fmt.Println("--- SKIP: an unconfirmed step of the cluster's time: NTP confirms this machine's clock")
		want = 0
	}
	got, err := time.ParseDuration(state.Unconfirmed.String() + "ms")
	if err == nil && got.Round(time.Hour) != want {
		err = fmt.Errorf("%s has unconfirmed steps of %v, want %v: %s", filepath.Base(n.build), got, want, out)
	}
	return err
}
