package cli

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"cairn/cmd/cairn/internal/quantity"
)

// This file accepts the spellings that users know from Kafka's scripts, kcat, rpk and the shell.

// flagAliases maps the flag names of other tools to cairn's.
var flagAliases = map[string]string{
	"bootstrap-server": "bootstrap", "bootstrap-servers": "bootstrap", "brokers": "bootstrap",
	"replication-factor": "replicas", "max-messages": "max",
}

// commandAliases lists further names of commands, at any level.
var commandAliases = map[string][]string{
	"list": {"ls"}, "ls": {"list"}, "delete": {"rm"}, "remove": {"rm"}, "rm": {"delete"},
	"topic": {"topics"}, "group": {"groups"}, "transaction": {"transactions", "txn"},
}

// acceptHabits adds the aliases to a tree of commands, and lets its duration flags accept days.
func acceptHabits(root *cobra.Command) {
	root.SetGlobalNormalizationFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if own, ok := flagAliases[name]; ok {
			name = own
		}
		return pflag.NormalizedName(name)
	})
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() == "duration" {
				f.Value = longDuration{f.Value}
				if f.DefValue == "0s" {
					f.DefValue = "0" // the help omits this default, but recognizes "0s" only in pflag's own type
				}
			}
		})
		for _, sub := range c.Commands() {
			sub.Aliases = slices.Concat(sub.Aliases, commandAliases[sub.Name()])
			visit(sub)
		}
	}
	visit(root)
}

// longDuration is a duration flag that also accepts days and weeks.
type longDuration struct{ pflag.Value }

// Set implements pflag.Value.
func (l longDuration) Set(text string) error {
	d, err := quantity.Duration(text)
	if err != nil {
		return err
	}
	return l.Value.Set(d.String())
}
