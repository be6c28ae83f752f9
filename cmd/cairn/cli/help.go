package cli

import (
	"cmp"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"cairn/cmd/cairn/cli/layout"
	"cairn/platform/terminal"
)

const (
	// helpColumns is the width of help that does not go to a terminal.
	helpColumns = 100
	// helpColumnsMin leaves room for the longest flag.
	helpColumnsMin = 40
)

// Section is a heading of the root command's help, with its commands in the order shown.
type Section struct {
	Title    string
	Commands []*cobra.Command
}

// helpPage returns a command's help. The sections are those of the root command.
func helpPage(c *cobra.Command, sections []Section, columns int) string {
	parts := []string{layout.Prose(cmp.Or(c.Long, c.Short+"."), columns)}
	add := func(title, body string) {
		if body != "" {
			parts = append(parts, title+":\n"+body)
		}
	}
	add("Usage", usageLines(c, columns))
	if len(c.Aliases) > 0 {
		add("Aliases", layout.Prose("  "+strings.Join(c.Aliases, ", "), columns))
	}
	add("Examples", layout.Shell(c.Example, columns))
	for _, s := range sectionsOf(c, sections) {
		var rows []layout.Row
		for _, sub := range s.Commands {
			rows = append(rows, layout.Row{Term: sub.Name(), Text: sub.Short})
		}
		add(s.Title, layout.List(rows, longestName(c), columns))
	}
	own, connection := FlagsOf(c)
	add("Flags", flagList(own, columns))
	if len(connection) > 0 {
		add(connectionHeading, layout.Hanging("  ", "  ", connectionNames(connection), columns))
	}
	if c.HasAvailableSubCommands() {
		hint := "`" + c.CommandPath() + " COMMAND --help` describes a command, with examples."
		if !c.HasParent() {
			hint += " `cairn help " + connectionTopic + "` describes the flags that select a cluster and log in."
		}
		parts = append(parts, layout.Prose(hint, columns))
	}
	return strings.Join(parts, "\n")
}

func usageLines(c *cobra.Command, columns int) (text string) {
	if c.Runnable() && !IsGroup(c) {
		text = layout.Hanging("  ", "      ", c.UseLine(), columns)
	}
	if c.HasAvailableSubCommands() {
		text += "  " + c.CommandPath() + " COMMAND\n"
	}
	return text
}

// sectionsOf returns a command's subcommands by heading. The root's last section also gets the
// commands that cobra adds.
func sectionsOf(c *cobra.Command, sections []Section) []Section {
	if c.HasParent() || len(sections) == 0 {
		sections = []Section{{Title: "Commands"}}
	}
	sections = slices.Clone(sections)
	last := &sections[len(sections)-1]
	for _, sub := range c.Commands() {
		if !sub.Hidden && !slices.ContainsFunc(sections, func(s Section) bool { return slices.Contains(s.Commands, sub) }) {
			last.Commands = append(slices.Clip(last.Commands), sub)
		}
	}
	return sections
}

func longestName(c *cobra.Command) (n int) {
	for _, sub := range c.Commands() {
		n = max(n, len(sub.Name()))
	}
	return n
}

// FlagsOf returns a command's visible flags. Its own flags end with --json and --help, and its
// connection flags have the order of ConnectionFlags.
func FlagsOf(c *cobra.Command) (own, connection []*pflag.Flag) {
	c.InheritedFlags() // adds the parents' flags to c.Flags()
	c.Flags().VisitAll(func(f *pflag.Flag) {
		switch {
		case f.Hidden:
		case slices.Contains(connectionOrder, f.Name) && ConnectionFlag(c, f.Name) == f:
			connection = append(connection, f)
		default:
			own = append(own, f)
		}
	})
	sortFlags(own, []string{"json", "help"})
	sortFlags(connection, connectionOrder)
	return own, connection
}

// sortFlags moves the named flags to the end, in the order of their names.
func sortFlags(flags []*pflag.Flag, names []string) {
	slices.SortStableFunc(flags, func(a, b *pflag.Flag) int {
		return cmp.Compare(slices.Index(names, a.Name), slices.Index(names, b.Name))
	})
}

func flagList(flags []*pflag.Flag, columns int) string {
	var rows []layout.Row
	for _, f := range flags {
		rows = append(rows, flagRow(f))
	}
	return layout.List(rows, 0, columns)
}

// flagRow splits pflag's line for a flag, which has the flag's type and default.
func flagRow(f *pflag.Flag) layout.Row {
	alone := pflag.NewFlagSet("", pflag.ContinueOnError)
	alone.AddFlag(f)
	term, text, _ := strings.Cut(strings.TrimSpace(alone.FlagUsages()), "   ")
	term = strings.TrimSuffix(term, "[=true|false]")
	if f.Shorthand == "" {
		term = "    " + term
	}
	return layout.Row{Term: term, Text: text}
}

// columnsOf returns the width for help that goes to w.
func columnsOf(w io.Writer) int {
	return max(cmp.Or(terminal.Columns(w), helpColumns), helpColumnsMin)
}
