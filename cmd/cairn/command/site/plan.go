package site

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
)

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
