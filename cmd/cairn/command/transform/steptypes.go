package transform

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/format/stephelp"
)

// stepsHint ends the help of the commands that take --steps.
const stepsHint = "`cairn transform step-types` describes the steps, with examples."

// stepsOverview returns the help on steps files, with an example of each type.
func stepsOverview() string {
	var b strings.Builder
	b.WriteString("A file for --steps has one [[step]] table for each step, in TOML, and records pass through them\n" +
		"in order. These are the types:")
	for _, t := range stephelp.Types() {
		fmt.Fprintf(&b, "\n\n  %-10s %s\n    %s", t.Name, t.Summary, strings.ReplaceAll(strings.TrimSpace(t.Example), "\n", "\n    "))
	}
	return b.String()
}

// describeStep returns a steps file in which the type's summary and settings are comments.
func describeStep(t stephelp.Type) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# %s: %s.\n#\n", t.Name, t.Summary)
	for _, s := range t.Settings {
		fmt.Fprintf(&b, "#  %-15s %s\n", s.Name, s.Meaning)
	}
	return b.String() + t.Example
}

func transformStepTypes() *cobra.Command {
	var names []string
	for _, t := range stephelp.Types() {
		names = append(names, t.Name)
	}
	return &cobra.Command{
		Use: "step-types [TYPE...]", Short: "Describe the types of steps, with their settings and an example", ValidArgs: names, Args: cobra.ArbitraryArgs,
		Long:    "Print a steps file with an example of each type, and its settings as comments. It needs no node.\n\n" + stepsOverview(),
		Example: "  cairn transform step-types\n  cairn transform step-types decode window > shifts.toml",
		RunE: func(c *cobra.Command, wanted []string) error {
			if len(wanted) == 0 {
				wanted = names
			}
			if i := slices.IndexFunc(wanted, func(name string) bool { return !slices.Contains(names, name) }); i >= 0 {
				return cli.Usage("%q is not a type of step; the types are %s", wanted[i], strings.Join(names, ", "))
			}
			return printStepTypes(cli.NewPrinter(c), wanted, names)
		},
	}
}

func printStepTypes(p cli.Printer, wanted, names []string) error {
	for i, name := range wanted {
		t := stephelp.Types()[slices.Index(names, name)]
		var err error
		if p.JSON {
			err = p.Object(t)
		} else {
			_, err = fmt.Fprint(p.W, strings.Repeat("\n", min(i, 1)), describeStep(t))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
