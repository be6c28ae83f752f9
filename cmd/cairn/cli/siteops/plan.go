package siteops

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/platform/plaintext"
)

// PrintPlan prints the changes. kept is the number of secrets that were not compared.
func PrintPlan(c *cobra.Command, plan *api.SitePlan, kept int) error {
	out := cli.NewPrinter(c)
	if out.JSON {
		return out.Object(plan)
	}
	if plan.Skipped != "" {
		out.Line("The file was not applied, because " + plan.Skipped + ".")
		return nil
	}
	for _, change := range plan.Changes {
		printChange(out, change)
	}
	if len(plan.Changes) == 0 {
		out.Line("No differences.")
	}
	if kept > 0 {
		cli.Note(c, "Not compared: %s whose optional reference is missing.", cli.Count(kept, "secret"))
	}
	if len(plan.Unmanaged) > 0 {
		cli.Note(c, "Not in the file, and left alone: %s.", plaintext.EscapeName(cli.SomeNames(plan.Unmanaged)))
	}
	if plan.Unrecorded {
		cli.Note(c, "The cluster has not recorded this file. `cairn apply` does that, so that drift and removals are noticed.")
	}
	return nil
}

func printChange(out cli.Printer, change api.SiteChange) {
	out.Line(change.Action + " " + plaintext.EscapeName(change.Resource))
	if change.Action == "release" {
		out.Line("  has left the file, and stays in the cluster")
	}
	for _, f := range change.Fields {
		if change.Action == "create" {
			out.Line(fmt.Sprintf("  %s: %s", plaintext.EscapeName(f.Key), show(f.To)))
		} else {
			out.Line(fmt.Sprintf("  %s: %s -> %s", plaintext.EscapeName(f.Key), show(f.From), show(f.To)))
		}
	}
	if change.Loss != "" {
		out.Line("  IRREVERSIBLE: " + change.Loss)
	}
}

func show(value string) string {
	switch {
	case value == "":
		return "(unset)"
	case strings.Contains(value, "\n"):
		return strings.ReplaceAll("\n"+strings.TrimSuffix(value, "\n"), "\n", "\n    | ") + "\n "
	}
	return value
}

// DiffResult returns the error of a comparison. Exit code 1 means only that there are differences.
func DiffResult(changes int, err error) error {
	if exit, ok := errors.AsType[*cli.ExitError](err); err != nil && (!ok || exit.Code == cli.ExitFailed) {
		return cli.Usage("%w", err)
	}
	if err == nil && changes > 0 {
		return fmt.Errorf("found %s", cli.Count(changes, "difference"))
	}
	return err
}
