package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"cairn/engine/base/quantity"
)

// This file accepts the spellings that users know from Kafka's scripts, kcat, rpk and the shell.

// flagAliases maps the flag names of other tools to cairn's.
var flagAliases = map[string]string{
	"bootstrap-server": "bootstrap", "bootstrap-servers": "bootstrap", "brokers": "bootstrap",
	"replication-factor": "replicas", "max-messages": "max",
}

// synonyms are sets of names. A command that has one of them, at any level, also has the others.
var synonyms = [][]string{
	{"create", "add"}, {"alter", "update"}, {"delete", "remove", "rm"}, {"list", "ls"}, {"describe", "show", "status"},
}

// commandAliases replaces the synonyms for single commands.
var commandAliases = map[string][]string{
	"topic": {"topics"}, "group": {"groups"}, "transaction": {"transactions", "txn"}, "broker": {"brokers"},
	"user": {"users"}, "acl": {"acls"}, "quota": {"quotas"}, "token": {"tokens"}, "context": {"contexts"},

	"acl allow":       {"create", "add"},
	"acl list":        {"ls", "describe", "show"},
	"cluster members": {"list", "ls"},
	"cluster status":  {"describe", "show", "health"},
	"context set":     {"update", "alter"},
	"doctor":          {"health"},
	"model upload":    {"create", "add", "update", "alter"},
	"quota list":      {"ls", "describe", "show"},
	"quota set":       {"create", "add", "update", "alter"},
	"token revoke":    {"delete", "remove", "rm"},
	"zk set":          {"update", "alter"},
	"zk stat":         {"describe", "show"},

	// These would seem to create, change or describe something else.
	"cluster add": nil, "cluster update": nil, "status": nil,
}

func isCommonVerb(name string) bool {
	return slices.ContainsFunc(synonyms, func(set []string) bool { return slices.Contains(set, name) })
}

func normalizeFlag(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	return pflag.NormalizedName(cmp.Or(flagAliases[name], name))
}

// acceptHabits adds the aliases to a tree of commands, and lets its duration flags accept days.
func acceptHabits(root *cobra.Command) {
	root.SetGlobalNormalizationFunc(normalizeFlag)
	Walk(root, func(c *cobra.Command) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() == "duration" {
				f.Value = longDuration{f.Value}
				if f.DefValue == "0s" {
					f.DefValue = "0" // the help omits this default, but recognizes "0s" only in pflag's own type
				}
			}
		})
		if c.HasParent() {
			addAliases(c)
		}
	})
}

// addAliases gives a command those of its aliases that no command beside it has.
func addAliases(c *cobra.Command) {
	aliases, listed := commandAliases[strings.TrimPrefix(c.CommandPath(), "cairn ")]
	for _, set := range synonyms {
		if !listed && slices.Contains(set, c.Name()) {
			aliases = set
		}
	}
	for _, alias := range aliases {
		if !slices.ContainsFunc(c.Parent().Commands(), func(other *cobra.Command) bool { return other.Name() == alias || other.HasAlias(alias) }) {
			c.Aliases = append(c.Aliases, alias)
		}
	}
}

// AliasFlag adds a second name for one of a command's flags that takes a value.
func AliasFlag(c *cobra.Command, alias, name string) {
	c.Flags().Var(flagAlias{c.Flags().Lookup(name)}, alias, "the same as --"+name)
	c.Flags().Lookup(alias).DefValue = ""
}

// flagAlias is the value of a flag that sets another flag.
type flagAlias struct{ flag *pflag.Flag }

// Set implements pflag.Value.
func (a flagAlias) Set(text string) error {
	a.flag.Changed = true
	return a.flag.Value.Set(text)
}

// String implements pflag.Value.
func (a flagAlias) String() string { return "" }

// Type implements pflag.Value.
func (a flagAlias) Type() string { return a.flag.Value.Type() }

// longDuration is a duration flag that also accepts days and weeks.
type longDuration struct{ pflag.Value }

// Set implements pflag.Value.
func (l longDuration) Set(text string) error {
	d, err := quantity.LongDuration(text)
	if err != nil {
		return err
	}
	return l.Value.Set(d.String())
}
