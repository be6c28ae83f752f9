package main

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/layout"
)

// invocations returns the arguments of each call of cairn in a script.
func invocations(script string) (all [][]string) {
	for _, words := range layout.ShellCommands(script) {
		for slices.Contains(words, "cairn") {
			words = words[slices.Index(words, "cairn")+1:]
			end := slices.IndexFunc(words, func(w string) bool { return strings.Trim(w, "|<>&;") == "" })
			if end < 0 {
				end = len(words)
			}
			var args []string
			for _, w := range words[:end] {
				args = append(args, strings.Trim(w, "'"))
			}
			all, words = append(all, args), words[end:]
		}
	}
	return all
}

func TestEveryCommandHasAnExampleThatParses(t *testing.T) {
	t.Parallel()
	root := rootCommand()
	cli.Walk(root, func(c *cobra.Command) {
		shown := cli.IsGroup(c)
		for _, args := range invocations(c.Example) {
			found, rest, err := root.Find(args)
			found.Flags().VisitAll(func(f *pflag.Flag) { f.Changed = false }) // forget the previous example
			if err == nil {
				err = found.ParseFlags(rest)
			}
			if err == nil {
				err = found.ValidateArgs(found.Flags().Args())
			}
			if err != nil || cli.IsGroup(found) {
				t.Errorf("the example %q of %s is invalid: %v", args, c.CommandPath(), err)
			}
			shown = shown || found.CommandPath() == c.CommandPath() || found.CommandPath() == cli.ShortcutOf(c)
		}
		if !shown {
			t.Errorf("%s has no example of itself", c.CommandPath())
		}
	})
}

func TestHelp(t *testing.T) {
	t.Parallel()
	cli.Walk(rootCommand(), func(c *cobra.Command) {
		var out strings.Builder
		c.SetOut(&out)
		c.HelpFunc()(c, nil)
		page := out.String()
		for line := range strings.SplitSeq(page, "\n") {
			if utf8.RuneCountInString(line) > 100 {
				t.Errorf("%s: line too long: %s", c.CommandPath(), line)
			}
		}
		for _, sub := range c.Commands() {
			if strings.Contains(page, "\n  "+sub.Name()+"  ") == sub.Hidden {
				t.Errorf("%s does not list %s", c.CommandPath(), sub.Name())
			}
		}
		own, connection, _ := strings.Cut(page, "\nConnection flags:\n")
		if isClient := cli.OwnAddressFlag(c) != ""; isClient != strings.Contains(connection, " --user string") || strings.Contains(own, " --ca string") && isClient {
			t.Errorf("%s does not keep its connection flags apart:\n%s", c.CommandPath(), page)
		}
	})
	if page := cairn("", "--help").out; !strings.Contains(page, "\n\nRun a node:\n  start ") || strings.Index(page, "\n  start ") > strings.Index(page, "\n  acl ") {
		t.Errorf("start is not the first command:\n%s", page)
	}
}

func TestAliases(t *testing.T) {
	t.Parallel()
	root := rootCommand()
	for line, want := range map[string]string{
		"topic update": "topic alter", "topics add": "topic create", "topic remove": "topic delete", "group show": "group describe",
		"acl delete": "acl remove", "acl rm": "acl remove", "acl create": "acl allow", "quota update": "quota set", "quota delete": "quota remove",
		"connect alter": "connect update", "connect describe": "connect status", "users add": "user create", "model create": "model upload",
		"token delete": "token revoke", "zk list": "zk ls", "zk delete": "zk rm", "context update": "context set", "context describe": "context show",
		"cluster health": "cluster status", "cluster list": "cluster members", "cluster rm": "cluster remove", "health": "doctor",
		"cluster create": "cluster", "cluster alter": "cluster", // no aliases
	} {
		if c, _, _ := root.Find(strings.Fields(line)); c.CommandPath() != "cairn "+want {
			t.Errorf("%s is %s, want %s", line, c.CommandPath(), want)
		}
	}
	cli.Walk(root, func(c *cobra.Command) {
		var names []string
		for _, sub := range c.Commands() {
			names = append(append(names, sub.Name()), sub.Aliases...)
		}
		if slices.Sort(names); len(slices.Compact(slices.Clone(names))) != len(names) {
			t.Errorf("%s has a name twice: %v", c.CommandPath(), names)
		}
	})
}

func TestSuggestions(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"topic lst":                "did you mean `cairn topic list`?",
		"topic lsit --internal":    "did you mean `cairn topic list`?",
		"tpoic list":               "did you mean `cairn topic`?",
		"TOPIC":                    "did you mean `cairn topic`?",
		"invite":                   "did you mean `cairn cluster invite`?",
		"cluster doctor":           "did you mean `cairn doctor`?",
		"cluster rebalance paus":   "did you mean `cairn cluster rebalance pause`?",
		"cluster secret rotat":     "did you mean `cairn cluster secret rotate`?",
		"user update anna":         "did you mean `cairn user passwd` or `cairn user role`?",
		"model describe m":         "did you mean `cairn model list`?",
		"topic x":                  "`cairn topic --help` lists the commands",
		"topic list --jsn":         "did you mean --json?",
		"logs t -b host":           "this command uses HTTP: give the node's host with --address",
		"logs t --brokers host":    "this command uses HTTP",
		"topic list --http host":   "this command uses Kafka",
		"consume t -f":             "did you mean --follow?",
		"consume t --since middle": "want start, end, an offset",
	} {
		expect(t, "", line, cli.ExitUsage, want)
	}
}

func TestHelpForAnUnknownCommand(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"help topc":          "did you mean `cairn topic`?",
		"help topic lst":     "did you mean `cairn topic list`?",
		"help invite":        "did you mean `cairn cluster invite`?",
		"topc --help":        "did you mean `cairn topic`?",
		"topic lst -h":       "did you mean `cairn topic list`?",
		"help x":             `unknown command "x"`,
		"help":               "",
		"help topic":         "",
		"help produce hello": "",
		"backup all.bak -h":  "",
	} {
		got := cairn("", strings.Fields(line)...)
		if got.code != cli.ExitOK || !strings.Contains(got.out, "Usage:") || !strings.Contains(got.errs, want) || want == "" && got.errs != "" {
			t.Errorf("%s: code %d and %q, want %q", line, got.code, got.errs, want)
		}
	}
}
