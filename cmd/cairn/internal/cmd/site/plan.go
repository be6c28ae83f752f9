package site

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/internal/cli"
	"cairn/engine/api"
	"cairn/platform/plaintext"
)

// printPlan prints the changes. kept is the number of secrets that were not compared.
func printPlan(c *cobra.Command, plan *api.SitePlan, kept int) error {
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
	if plan.Unmanaged != nil {
		cli.Note(c, "Not in the file, and left alone: %s.", plaintext.EscapeName(cli.SomeNames(plan.Unmanaged)))
	}
	if plan.Unrecorded {
		cli.Note(c, "The cluster has not recorded this file. `cairn apply --adopt` does that, so that drift and removals are noticed.")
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

// conclude reports the outcome of an apply.
func conclude(c *cobra.Command, plan *api.SitePlan) error {
	flags := ""
	for _, change := range plan.Changes {
		if change.Blocked {
			flags += " --allow-loss " + shellWord(change.Resource)
		}
	}
	switch {
	case flags != "" && plan.Applied:
		return fmt.Errorf("the irreversible changes were left out; to make them, replace --initial with%s", flags)
	case flags != "":
		return fmt.Errorf("nothing was changed, because the file has irreversible changes; to make them, add%s", flags)
	case plan.Applied:
		cli.Changed(c, "Applied the file with %s", cli.Count(len(plan.Changes), "change"))
	}
	return nil
}

// shellWord quotes a resource's name for a command line, since a user's name can have any character.
func shellWord(text string) string {
	if !strings.ContainsAny(text, " \t\n'\"\\$`&|;<>()*?[]{}!#~") {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
