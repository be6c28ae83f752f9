package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/backup/backupfile"
	"cairn/engine/storage/backup/series"
)

// runFlags apply only to scheduled backups.
var runFlags = []string{"run", "at", "series", "signing-key-file", "allow-unsigned", "skip-damaged", "since", "until"}

func addRunFlags(c *cobra.Command) {
	f := c.Flags()
	f.String("from", "", "restore a run of the scheduled backups in this directory or at this URL")
	f.Int64("run", 0, "with --from: the number of the run (default: the newest)")
	f.String("at", "", "with --from: the last run up to this time, such as 2026-12-24T18:00 or 2h")
	f.String("since", "", "with --from and --topic: restore the records of all runs from this time on, such as 2026-11-01, 30d or start")
	f.String("until", "", "with --from and --topic: restore the records of all runs before this time")
	f.Bool("skip-damaged", false, "with --from: restore everything except what is in missing, altered or archived objects")
	addRepositoryFlags(c)
	addUnsignedFlag(c)
}

// checkRunFlags checks the flags that select a run or a topic. An empty value must not turn the
// restore of one topic or run into that of another.
func checkRunFlags(c *cobra.Command, args []string) error {
	f := c.Flags()
	if err := refuseEmpty(c, "from", "run", "at", "series", "as", "since", "until", "topic"); err != nil {
		return err
	}
	selector, other := cli.FirstSet(c, runFlags...), cli.FirstSet(c, "cancel", "data", "memory", "from-zookeeper", "zookeeper-logs")
	switch from := f.Changed("from"); {
	case f.Changed("as") && !f.Changed("topic"):
		return cli.Usage("--as requires --topic")
	case cli.FirstSet(c, "since", "until") != "" && !f.Changed("topic"):
		return cli.Usage("--since and --until require --topic")
	case !from && selector != "":
		return cli.Usage("--%s requires --from", selector)
	case from && other != "":
		return cli.Usage("--from cannot be combined with --%s", other)
	case from && len(args) > 0:
		return cli.Usage("specify either a backup file or --from")
	case f.Changed("run") && f.Changed("at"):
		return cli.Usage("specify either --run or --at")
	}
	return nil
}

// refuseEmpty fails if one of the flags is set to its default.
func refuseEmpty(c *cobra.Command, names ...string) error {
	for _, name := range names {
		if flag := c.Flags().Lookup(name); flag.Changed && flag.Value.String() == flag.DefValue {
			return cli.Usage("--%s cannot be %q", name, flag.DefValue)
		}
	}
	return nil
}

// restoreFrom restores what --from names: scheduled backups, or the file of a full backup.
func restoreFrom(c *cobra.Command, location string) error {
	if info, err := os.Stat(location); err != nil || !info.Mode().IsRegular() {
		return restoreRun(c, location)
	}
	if flag := cli.FirstSet(c, runFlags...); flag != "" {
		return cli.Usage("--%s applies only to scheduled backups, and %s is a file", flag, location)
	}
	if full, err := restoreIfFull(c, location, location); full || err != nil {
		return err
	}
	return cli.Usage("%s is not a full backup; to restore znodes from it, omit --from", location)
}

// restoreRun restores a run of a scheduled backup.
func restoreRun(c *cobra.Command, location string) error {
	if c.Flags().Changed("passphrase-file") {
		return cli.Usage("--from cannot be combined with --passphrase-file, because %s is not a file", location)
	}
	from, err := openRuns(c, location)
	if err != nil {
		return err
	}
	period, err := periodOf(c)
	if err != nil {
		return err
	}
	topic, _ := topicOf(c)
	run, err := from.selectRun(c.Context(), topic, period)
	if err != nil {
		return err
	}
	to, err := destinationOf(c)
	if err != nil {
		return err
	}
	name := fmt.Sprintf("run %d of series %s", run.Number, run.Series)
	meter := cli.NewProgressMeter(c, "Reading")
	snapshot, err := from.repository.FetchPeriod(c.Context(), run, topic, period, from.keys.Identities(), meter.Update)
	if meter.Finish(err); err != nil {
		return fmt.Errorf("%s: %w; nothing was changed", name, err)
	}
	defer snapshot.Close()
	fields := map[string]any{"series": run.Series, "run": run.Number}
	if len(snapshot.Damage) > 0 {
		if err := reportDamage(c, snapshot, fields); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		name = "the rest of " + name
	}
	if !period.IsZero() {
		reportGaps(c, snapshot.Gaps, fields)
		name = "the period up to " + name
	}
	return verifyAndRestore(c, to, name, fields, contentOf(c.Context(), snapshot))
}

// reportDamage lists what a run has lost, and adds it to the fields of the JSON output. It fails
// without --skip-damaged.
func reportDamage(c *cobra.Command, s *series.Snapshot, fields map[string]any) error {
	out := cli.NewPrinter(c)
	fields["damage"], fields["lost"] = s.Damage, append([]series.Loss{}, s.Lost...)
	if skip, _ := c.Flags().GetBool("skip-damaged"); skip {
		printDamage(out, s.Damage, "Left out", s.Lost)
		return nil
	}
	printDamage(out, nil, "Lost", s.Lost)
	if err := cli.PrintJSON(out, fields); err != nil {
		return err
	}
	return damageError(s.Damage, s.Lost, "nothing was changed: ", "restore")
}

// damageError describes damage, its effect on the command, and how to do the rest.
func damageError(damage series.Damage, losses []series.Loss, effect, verb string) error {
	lost, remedy := "other objects have the same content", "put back intact copies"
	if len(losses) > 0 {
		lost = "lost: " + series.Summarize(losses)
	}
	if damage.Archived() {
		remedy = archivedRemedy
	}
	return fmt.Errorf("%w; %s; %s%s, or %s the rest with --skip-damaged", damage.Err(), lost, effect, remedy, verb)
}

const archivedRemedy = "have the provider restore the archived objects"

// printDamage prints a line for each damaged object, and for each loss.
func printDamage(out cli.Printer, damage []string, lead string, losses []series.Loss) {
	for _, line := range damage {
		out.Line(line)
	}
	for _, l := range losses {
		if l.Uncertain != nil {
			out.Line(fmt.Sprintf("May be missing: %v.", l))
		} else {
			out.Line(fmt.Sprintf("%s: %v.", lead, l))
		}
	}
}

func contentOf(ctx context.Context, snapshot *series.Snapshot) content {
	return func(progress backupfile.Progress, use func(io.Reader) error) error {
		out, in := io.Pipe()
		written := make(chan error, 1)
		go func() {
			err := snapshot.WriteArchive(ctx, in, func(bytes int64, done float64) { progress(bytes, done) })
			in.CloseWithError(err)
			written <- err
		}()
		err := use(out)
		_ = out.Close() // ends the goroutine
		if cause := <-written; cause != nil && !errors.Is(cause, io.ErrClosedPipe) {
			return cause
		}
		return err
	}
}
