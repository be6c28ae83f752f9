package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"cairn/cmd/cairn/cli/container"
)

const (
	suggestionsMax = 3
	// editsMax is the greatest edit distance of a suggestion. Two swapped letters are two edits.
	editsMax = 2
)

// nearVerbs has the commands to suggest in a group that lacks a common verb.
var nearVerbs = map[string][]string{
	"alter": {"passwd", "role"}, "update": {"passwd", "role"}, "describe": {"list"}, "show": {"list"}, "status": {"list"},
}

// unknownCommand returns the usage error for a word that is no subcommand of c.
func unknownCommand(c *cobra.Command, word string) error {
	if _, inside := container.This(); inside && !c.HasParent() && container.IsScript(word) {
		return Usage("unknown command %q: the image has no shell and none of Kafka's scripts, so remove the container's command", word)
	}
	if paths := similarCommands(c, word); len(paths) > 0 {
		return Usage("unknown command %q; did you mean %s?", word, alternatives(paths, "`"))
	}
	return Usage("unknown command %q; `%s --help` lists the commands", word, c.CommandPath())
}

// unknownHelpTopic returns an error if c's help is shown in place of that of a subcommand which does
// not exist, as for `cairn help topc` and `cairn topic lst --help`.
func unknownHelpTopic(c *cobra.Command) error {
	words := helpArguments(c)
	if len(words) > 0 && (IsGroup(c) || c.HasSubCommands() && len(similarCommands(c, words[0])) > 0) {
		return unknownCommand(c, words[0])
	}
	return nil
}

// helpArguments returns the words that follow c's path in a request for help.
func helpArguments(c *cobra.Command) []string {
	words := c.Flags().Args()
	if help, _, _ := c.Root().Find([]string{"help"}); help.HasParent() && help.Flags().Parsed() {
		_, words, _ = c.Root().Find(help.Flags().Args()) // the help command has found c in this way
	}
	return words
}

// similarCommands returns the paths of the commands that a user may have meant. These are the first
// of: a subcommand's name in another case, nearVerbs, the few commands of that name elsewhere in the
// tree, and subcommands with a similar name.
func similarCommands(c *cobra.Command, word string) (paths []string) {
	word = strings.ToLower(word)
	var names []string
	pathOf := map[string]string{}
	for _, sub := range c.Commands() {
		for _, name := range append([]string{sub.Name()}, sub.Aliases...) {
			names, pathOf[name] = append(names, name), sub.CommandPath()
		}
	}
	if path, ok := pathOf[word]; ok {
		return []string{path}
	}
	for _, name := range nearVerbs[word] {
		if path, ok := pathOf[name]; ok {
			paths = append(paths, path)
		}
	}
	if !isCommonVerb(word) {
		Walk(c.Root(), func(other *cobra.Command) {
			if other.Name() == word && other.HasParent() && ShortcutOf(other) == "" && other != c {
				paths = append(paths, other.CommandPath())
			}
		})
	}
	if len(paths) > 0 && len(paths) <= suggestionsMax {
		return paths
	}
	paths = nil
	for _, name := range closest(word, names) {
		paths = append(paths, pathOf[name])
	}
	return slices.Compact(slices.Sorted(slices.Values(paths)))
}

// flagHint returns what a user may have meant by an unknown flag, or "".
func flagHint(c *cobra.Command, unknown *pflag.NotExistError) string {
	name := unknown.GetSpecifiedName()
	isAddress := slices.Contains([]string{"b", "host", "node", "server", "url"}, name)
	if f := ConnectionFlag(c, "address"); isAddress && f != nil && !f.Hidden && c.Flags().Lookup("address") == f {
		flag := OwnAddressFlag(c)
		return "this command uses " + ProtocolNames[flag] + ": give the node's host with --address, or a host and port with --" + flag
	}
	if unknown.GetSpecifiedShortnames() != "" {
		return ""
	}
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	if names = closest(name, names); len(names) == 0 {
		return ""
	}
	for i := range names {
		names[i] = "--" + names[i]
	}
	return "did you mean " + alternatives(names, "") + "?"
}

// closest returns the names that begin with the word or have the smallest edit distance from it. It
// uses cobra's measure, which exists only for commands.
func closest(word string, names []string) []string {
	parent := &cobra.Command{}
	for _, name := range names {
		parent.AddCommand(&cobra.Command{Use: name, Run: func(*cobra.Command, []string) {}})
	}
	for edits := 1; edits <= min(editsMax, len(word)/2); edits++ {
		parent.SuggestionsMinimumDistance = edits
		if found := parent.SuggestionsFor(word); len(found) > 0 {
			return found[:min(len(found), suggestionsMax)]
		}
	}
	return nil
}

func alternatives(words []string, quote string) string {
	return quote + strings.Join(words, quote+" or "+quote) + quote
}
