package main

import (
	"regexp"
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
	})
	if page := cairn("", "--help").out; !strings.Contains(page, "\n\nRun a node:\n  start ") || strings.Index(page, "\n  start ") > strings.Index(page, "\n  acl ") {
		t.Errorf("start is not the first command:\n%s", page)
	}
}

func TestHelpNamesConnectionFlagsInOneLine(t *testing.T) {
	t.Parallel()
	root, shared := rootCommand(), map[string]*pflag.Flag{}
	topic := cairn("", "help", "connection")
	if topic.code != cli.ExitOK || topic.errs != "" {
		t.Fatalf("%+v", topic)
	}
	for _, f := range cli.ConnectionFlags(root) {
		shared[f.Name] = f
		if !strings.Contains(topic.out, " --"+f.Name+" string") {
			t.Errorf("the topic does not describe --%s:\n%s", f.Name, topic.out)
		}
	}
	cli.Walk(root, func(c *cobra.Command) {
		var out strings.Builder
		c.SetOut(&out)
		c.HelpFunc()(c, nil)
		page, rest, _ := strings.Cut(out.String(), "\nConnection flags (see `cairn help connection`):\n")
		names, _, _ := strings.Cut(strings.TrimSpace(rest), "\n\n")
		if isClient := cli.OwnAddressFlag(c) != ""; isClient != strings.Contains(names, "--user") || strings.Contains(names, "\n") {
			t.Errorf("%s names these connection flags: %q", c.CommandPath(), names)
		}
		_, described, _ := strings.Cut(page, "\nFlags:\n")
		describes := func(f *pflag.Flag) bool {
			return regexp.MustCompile(`(?m)^  (-\w,|   ) --` + f.Name + `[ \[\n]`).MatchString(described)
		}
		own, connection := cli.FlagsOf(c)
		for _, f := range own {
			if !describes(f) {
				t.Errorf("%s does not describe --%s", c.CommandPath(), f.Name)
			}
		}
		for _, f := range connection {
			s := shared[f.Name]
			if f.Usage != s.Usage || f.DefValue != s.DefValue || f.Shorthand != s.Shorthand || f.Value.Type() != s.Value.Type() {
				t.Errorf("--%s of %s is not the flag that the topic describes", f.Name, c.CommandPath())
			}
			if describes(f) {
				t.Errorf("%s repeats the description of --%s", c.CommandPath(), f.Name)
			}
		}
	})
}

func TestConnectionFlagsAreCompleted(t *testing.T) {
	t.Parallel()
	for line, more := range map[string]string{"topic create": "-b --bootstrap", "zk ls": "--servers --auth", "machine status": "--http --secret-file"} {
		got := strings.Fields(cairn("", strings.Fields("__completeNoDesc "+line+" -")...).out)
		for flag := range strings.FieldsSeq("--address --context --data --user --password-file --ca --ca-password-file --cert --cert-password-file " + more) {
			if !slices.Contains(got, flag) {
				t.Errorf("%s does not offer %s: %q", line, flag, got)
			}
		}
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
