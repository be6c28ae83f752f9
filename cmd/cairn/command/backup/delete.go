package backup

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/storage/backup/series"
)

func deleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "delete LOCATION --series SERIES", Short: "Delete a series of scheduled backups",
		Long: "Delete all runs of a series that has ended. Pruning always keeps the newest run of each series.\n" +
			"The command refuses a series that no other has replaced, because a connector may be writing to it.",
		Example: "  cairn backup delete https://s3.example.com/backups/shop7 --series 20260301-k3v7q2ma",
	}
	force := c.Flags().Bool("force", false, "delete the series even if no other series of its cluster has a newer, complete run")
	dryRun := c.Flags().Bool("dry-run", false, "only show what would be deleted")
	return onRepository(c, func(r *series.Repository, out cli.Printer) error {
		if r.Series == "" {
			return cli.Usage("name the series with --series; `cairn backup list` shows the series")
		}
		p, err := r.DeleteSeries(c.Context(), *force, *dryRun)
		if errors.Is(err, series.ErrMaybeInUse) {
			return fmt.Errorf("%w: delete its connector, and then pass --force", err)
		} else if err != nil {
			return err
		}
		verb := "Deleted"
		if *dryRun {
			verb = "Would delete"
		}
		out.Line(fmt.Sprintf("%s series %s: %s and %s (%s).", verb, r.Series, cli.Count(p.Runs, "run"), cli.Count(p.Objects, "object"), cli.Mebibytes(p.Bytes)))
		p.Versioned = noteVersioning(c, r, out)
		return cli.PrintJSON(out, p)
	})
}
