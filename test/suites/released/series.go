package main

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"cairn/test/clients"
	"cairn/test/harness"
)

// backupRun is a line of `cairn backup list --json`.
type backupRun struct {
	Series string
	Run    int
}

// configureSeries has all nodes back up to one directory, at a short interval.
func (p *shop) configureSeries(ctx context.Context) error {
	if _, err := p.cli(ctx, 0, "backup", "init", "series"); err != nil {
		return err
	}
	recipient, err := p.cli(ctx, 0, "backup", "keygen", "backup.key")
	if err != nil {
		return err
	}
	const table = "[connector.usb]\ntype = 'backup'\ndirectory = %q\nrecipients = %q\ninterval = '5s'\n"
	return p.write("cairn.toml", fmt.Sprintf(table, filepath.Join(p.home, "series"), strings.TrimSpace(recipient)))
}

// lastRun returns the newest run, or run 0. All runs must belong to one series.
func (p *shop) lastRun(ctx context.Context) (last backupRun, err error) {
	out, err := p.await(ctx, 0, "backup", "list", "series", "--json")
	for lines := json.NewDecoder(strings.NewReader(out)); err == nil && lines.More(); {
		var run backupRun
		if err = lines.Decode(&run); err == nil && last.Series != "" && run.Series != last.Series {
			err = fmt.Errorf("the backup series %s is not continued: there is also %s", last.Series, run.Series)
		}
		last = backupRun{run.Series, max(last.Run, run.Run)}
	}
	return last, err
}

// awaitNewRun waits for a run that has started after the call, and returns its number.
func (p *shop) awaitNewRun(ctx context.Context) (int, error) {
	before, err := p.lastRun(ctx)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, harness.Timeout)
	defer cancel()
	var last backupRun
	err = clients.Until(ctx, func() (err error) {
		if last, err = p.lastRun(ctx); err == nil && last.Run < before.Run+2 { // one may have been in progress
			err = fmt.Errorf("the backup series stays at run %d", last.Run)
		}
		return err
	})
	return last.Run, err
}

// verifySeries checks that the new build continues the release's series. It restores the jobs from a
// run of the release, and from a later run, which builds on it.
func (p *shop) verifySeries(ctx context.Context) error {
	last, err := p.awaitNewRun(ctx)
	if err == nil {
		_, err = p.cli(ctx, 0, "backup", "verify", "series")
	}
	for _, c := range []struct{ run, rounds int }{{p.releasedRun, 1}, {last, p.rounds}} {
		if err != nil {
			return err
		}
		topic := fmt.Sprint("jobs-of-run-", c.run)
		if _, err = p.cli(ctx, 0, "restore", "--from", "series", "--identity", "backup.key", "--run", fmt.Sprint(c.run), "--topic", "jobs", "--as", topic); err != nil {
			return err
		}
		var got, want []string
		for _, job := range numbers(0, (c.rounds+1)*jobsPerRound) {
			want = append(want, job.ID)
		}
		if got, err = values(ctx, p.nodes, topic); err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("run %d has the jobs %v, want %v", c.run, got, want)
		}
	}
	return err
}
