package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/backup/backupfile"
	"cairn/engine/storage/backup/archive"
	"cairn/engine/storage/backup/envelope"
	"cairn/engine/storage/backup/series"
)

// runSource is the scheduled backups at a location.
type runSource struct {
	c          *cobra.Command
	repository *series.Repository
	keys       backupfile.Keys
	at         time.Time
	newest     *series.Run // of the open topics
	histories  []*series.History
}

func openRuns(c *cobra.Command, location string) (_ *runSource, err error) {
	if _, err := os.Stat(location); err != nil && !strings.Contains(location, "://") {
		return nil, fmt.Errorf("open the backup: %w", err)
	}
	if c.Flags().Changed("passphrase-file") {
		return nil, cli.Usage("--passphrase-file applies only to the file of a full backup, and %s is not a file", location)
	}
	s := &runSource{c: c}
	if s.repository, err = repositoryOf(c, location); err != nil {
		return nil, err
	}
	s.repository.Freeze()
	if s.keys, err = keysOf(c, location, envelope.PublicKey); err != nil {
		return nil, err
	}
	requireSignatures(c, s.repository, s.keys)
	s.at, err = timeOf(c, "at")
	return s, err
}

// selectRun returns the last run from which to take a topic, or the run for a full restore.
func (s *runSource) selectRun(ctx context.Context, topic string, period series.Period) (series.Selection, error) {
	r := s.repository
	number, _ := s.c.Flags().GetInt64("run")
	run, err := r.Select(ctx, number, s.at)
	newest := run.Run
	if err == nil && topic != "" && number == 0 {
		run, err = r.SelectTopic(ctx, run, topic, period, s.keys.Identities())
	} else if err == nil && !period.IsZero() {
		run, err = r.NameOmitted(ctx, run, topic, period, s.keys.Identities())
	}
	if err != nil {
		return run, explainBucketTLS(err)
	}
	if run.Signed && len(r.SigningKeys) == 0 {
		cli.Note(s.c, "this backup is signed; pass --signing-key-file to check the signature")
	} else if len(r.SigningKeys) == 0 {
		cli.Note(s.c, "this backup is not signed, so a forgery cannot be detected")
	}
	if run.Behind > 0 {
		cli.Warn(s.c, "%s had no leader during this run, which therefore lacks the newest records there", cli.Count(run.Behind, "partition"))
	}
	if topic == "" && run.Omitted > 0 {
		cli.Warn(s.c, "this run lacks %s that the connector's topics.exclude names", cli.Count(run.Omitted, "topic"))
	}
	if run.Time.Before(newest.Time) {
		cli.Warn(s.c, "topic %s is read up to run %d of series %s, from %s; later runs do not continue it%s", topic, run.Number, run.Series, formatTime(run.Time), exclusionHint(newest))
	}
	return run, nil
}

func (s *runSource) open(ctx context.Context, topic string, period series.Period, schemas bool) (_ *storedTopic, err error) {
	var run series.Selection
	if schemas {
		run.Run = *s.newest
	} else if run, err = s.selectRun(ctx, topic, period.OrAll()); err != nil {
		return nil, err
	}
	if skip, _ := s.c.Flags().GetBool("skip-gaps"); !skip {
		if err := run.Check(period); err != nil {
			return nil, fmt.Errorf("the result would be incomplete: %w; to read the rest, add --skip-gaps", err)
		}
	}
	if s.newest == nil || run.Time.After(s.newest.Time) {
		s.newest = &run.Run
	}
	h, err := s.repository.OpenHistory(ctx, run, topic, period, s.keys.Identities())
	if err != nil {
		return nil, fmt.Errorf("run %d of series %s: %w", run.Number, run.Series, err)
	}
	for i := 0; i < len(h.Notes) && !schemas; i++ {
		cli.Note(s.c, "%s", h.Notes[i])
	}
	if h.SkipDamaged, _ = s.c.Flags().GetBool("skip-damaged"); len(h.Damage) > 0 && !h.SkipDamaged {
		return nil, damageError(h.Damage, h.Lost(), "", "read")
	}
	s.histories = append(s.histories, h)
	read := func(ctx context.Context, partition int, offsets archive.Range, use func([]byte, archive.Range) error) error {
		err := h.Read(ctx, partition, offsets, use)
		if errors.Is(err, archive.ErrDamaged) {
			return damageError(h.Damage, h.Lost(), "the output is incomplete: ", "read")
		}
		return err
	}
	t := &storedTopic{c: s.c, name: topic, until: period.Until, offsets: h.Offsets, gaps: h.Gaps, read: read}
	if at, open := h.OpenTransactionsAt(); open && !schemas {
		return t, t.checkOpenTransactions(at)
	}
	return t, nil
}

// close names what --skip-damaged has left out.
func (s *runSource) close() {
	for _, h := range s.histories {
		if !h.SkipDamaged {
			continue
		}
		for _, line := range h.Damage {
			cli.Note(s.c, "%s", line)
		}
		for _, l := range h.Lost() {
			cli.Note(s.c, "left out: %v", l)
		}
	}
}

func exclusionHint(newest series.Run) string {
	if newest.Omitted > 0 {
		return ", perhaps because of the connector's topics.exclude"
	}
	return ""
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
