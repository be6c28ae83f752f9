package backup

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/backup/backupfile"
	"cairn/engine/base/quantity"
	"cairn/engine/storage/backup/envelope"
	"cairn/engine/storage/backup/objects"
	"cairn/engine/storage/backup/series"
	"cairn/platform/vfs"
)

// onRepository completes a command whose argument is a location.
func onRepository(c *cobra.Command, run func(*series.Repository, cli.Printer) error) *cobra.Command {
	addRepositoryFlags(c)
	c.Args, c.Long = cobra.ExactArgs(1), c.Long+" The command needs no node and no private key.\n\n"+locationHelp
	c.RunE = func(c *cobra.Command, args []string) error {
		r, err := repositoryOf(c, args[0])
		if err == nil {
			err = run(r, cli.NewPrinter(c))
		}
		if err != nil {
			return fmt.Errorf("backup %s: %w", c.Name(), explainBucketTLS(err))
		}
		return nil
	}
	return c
}

func initCommand() *cobra.Command {
	return &cobra.Command{
		Use: "init DIR", Short: "Prepare a directory for scheduled backups", Args: cobra.ExactArgs(1),
		Long: "Create DIR and a marker file in it. A backup connector writes only to a directory with that file,\n" +
			"so it notices a disk that is not mounted. The node's user must be able to write to DIR.",
		Example: "  cairn backup init /mnt/usb/cairn",
		RunE: func(c *cobra.Command, args []string) error {
			if strings.Contains(args[0], "://") {
				return cli.Usage("backup init takes a directory; a bucket needs no preparation")
			}
			dir, err := filepath.Abs(args[0])
			if err == nil {
				err = objects.NewDirectory(vfs.OS(), dir, 0).Init()
			}
			if err != nil {
				return fmt.Errorf("backup init: %w", err)
			}
			return cli.NewPrinter(c).Result("Prepared "+dir+" for scheduled backups.", map[string]any{"directory": dir})
		},
	}
}

func listCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "list LOCATION", Short: "List the runs of scheduled backups", Long: "List each run with the bytes that it added.",
		Example: "  cairn backup list https://s3.example.com/backups/shop7",
	}
	return onRepository(c, reportingOtherKeys(func(r *series.Repository, out cli.Printer) error {
		runs, damage, err := r.Runs(c.Context())
		if err != nil {
			return err
		}
		var rows [][]any
		for _, run := range runs {
			rows = append(rows, []any{run.Series, run.Number, run.Time.UTC().Format(time.RFC3339), run.ClusterID, run.Topics, run.Bytes})
		}
		return cmp.Or(out.Table([]string{"SERIES", "RUN", "TIME", "CLUSTER ID", "TOPICS", "BYTES"}, rows), damage.Err())
	}))
}

func verifyCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "verify LOCATION", Short: "Check that scheduled backups are complete and unaltered",
		Long: "Read every object that a run needs, and name those that are missing, altered or archived, with the\n" +
			"offsets and the metadata that are lost. The exit code is then 1. Topics are shown by their IDs,\n" +
			"unless you pass --identity.",
		Example: "  cairn backup verify /mnt/usb/cairn\n  cairn backup verify https://s3.example.com/backups/shop7 --quick",
	}
	quick := c.Flags().Bool("quick", false, "check only that the objects with the records exist and are not archived, without downloading them")
	c.Flags().StringArray("identity", nil, "check the signatures and show the names of damaged topics, with the age private key in this file; can be repeated")
	c.Flags().Bool("quiet", false, "do not show progress")
	return onRepository(c, reportingOtherKeys(func(r *series.Repository, out cli.Printer) error {
		return verify(c, r, out, *quick)
	}))
}

func verify(c *cobra.Command, r *series.Repository, out cli.Printer, quick bool) (err error) {
	var keys backupfile.Keys
	if c.Flags().Changed("identity") {
		if keys, err = keysOf(c, "the backup", envelope.PublicKey); err != nil {
			return err
		}
		requireSignatures(c, r, keys)
	}
	meter := cli.NewProgressMeter(c, "Verifying")
	v, err := r.Verify(c.Context(), quick, meter.Update)
	if meter.Finish(err); err != nil {
		return err
	}
	if len(keys.Identities()) > 0 {
		if err := r.NameTopics(c.Context(), v.Lost, keys.Identities()); err != nil {
			cli.Note(c, "cannot read the names of the topics: %v", err)
		}
	} else if slices.ContainsFunc(v.Lost, func(l series.Loss) bool { return l.Partition != nil }) {
		cli.Note(c, "the names of topics are encrypted; pass --identity to see them")
	}
	printDamage(out, v.Damage, "Lost", v.Lost)
	for _, note := range v.Notes {
		out.Line("Note: " + note + ".")
	}
	out.Line(fmt.Sprintf("Checked %s with %s (%s).", cli.Count(v.Runs, "run"), cli.Count(v.Packs, "pack"), cli.Mebibytes(v.Bytes)))
	if err := cli.PrintJSON(out, v); err != nil || len(v.Damage) == 0 {
		return err
	}
	remedy := "put back an intact copy"
	if v.Damage.Archived() {
		remedy = archivedRemedy
	}
	return fmt.Errorf("found %s: %s, or delete and create the connector to begin a new series; `cairn restore --skip-damaged` restores the rest",
		cli.Count(len(v.Damage), "damaged object"), remedy)
}

func pruneCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "prune LOCATION", Short: "Delete old runs of scheduled backups",
		Long: "Delete the runs of each series that neither flag keeps, and the objects that no remaining run\n" +
			"needs. The newest run of each series stays; `cairn backup delete` deletes a series that has ended.\n" +
			"The connector may be running.",
		Example: "  cairn backup prune https://s3.example.com/backups/shop7 --keep-within 30d --keep-last 100",
	}
	last := c.Flags().Int("keep-last", 0, "keep this many of the newest runs")
	age := c.Flags().String("keep-within", "", "keep the runs within this time before the newest run, such as 30d")
	dryRun := c.Flags().Bool("dry-run", false, "only show what would be deleted")
	return onRepository(c, func(r *series.Repository, out cli.Printer) error {
		within, err := quantity.LongDuration(cmp.Or(*age, "0s"))
		switch {
		case err != nil:
			return cli.Usage("--keep-within: %w", err)
		case *last < 0 || within < 0 || *last == 0 && within == 0:
			return cli.Usage("say what to keep, with a positive --keep-last or --keep-within")
		}
		p, err := r.Prune(c.Context(), *last, within, *dryRun)
		if err != nil {
			return err
		}
		verb := "Deleted"
		if *dryRun {
			verb = "Would delete"
		}
		out.Line(fmt.Sprintf("%s %s and %s (%s), leaving %s.", verb, cli.Count(p.Runs, "run"), cli.Count(p.Objects, "object"), cli.Mebibytes(p.Bytes), cli.Count(p.Kept, "run")))
		p.Versioned = noteVersioning(c, r, out)
		return cli.PrintJSON(out, p)
	})
}
