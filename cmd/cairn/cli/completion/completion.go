// Package completion completes the names of topics, groups and other resources in a shell. It learns
// what a command's arguments are from the command's usage line, so commands need no code for it.
//
// A lookup runs in a goroutine that may outlive its timeout, because the process exits right after.
// It must not prompt or print.
package completion

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/contexts"
	"cairn/engine/kafka/catalog"
	"cairn/platform/lazy"
)

// timeout is how long a user waits for a cluster that does not respond.
const timeout = 2 * time.Second

// lister returns the names of one kind of resource.
type lister func(*cobra.Command) ([]string, error)

var (
	// placeholders has the resource for each placeholder of a usage line.
	placeholders = map[string]lister{"TOPIC": topics, "GROUP": groups, "USER": users}
	// named has the resource that NAME stands for below each command.
	named = map[string]lister{"connect": connectors, "transform": transforms, "model": models, "user": users, "context": contextNames}
	// flags has the resource for the flags of any command.
	flags = map[string]lister{"topic": topics, "checkpoint-topic": topics, "group": groups, "share": groups, "context": contextNames}
	// transformFlags name topics only below `cairn transform`.
	transformFlags = []string{"from", "to", "dead-letters"}
)

// plainName matches the names that mean nothing to a shell or a terminal. Any client can choose the
// name of a group.
var plainName = lazy.Regexp(`^[\pL\pN_.][\pL\pN_.@+-]*$`)

// Attach adds completion to a tree of commands.
func Attach(root *cobra.Command) {
	cli.Walk(root, func(c *cobra.Command) {
		if !c.HasParent() {
			return
		}
		attachArguments(c)
		for name, list := range flags {
			attachFlag(c, name, list)
		}
		if c.Parent().Name() == "transform" {
			for _, name := range transformFlags {
				attachFlag(c, name, topics)
			}
		}
	})
}

// attachArguments completes a command's first argument, or all if its placeholder ends in an ellipsis.
func attachArguments(c *cobra.Command) {
	words := strings.Fields(c.Use)
	if len(words) < 2 || c.Name() == "create" {
		return
	}
	placeholder, repeats := strings.CutSuffix(strings.Trim(words[1], "[]"), "…")
	list := placeholders[placeholder]
	if placeholder == "NAME" {
		list = named[c.Parent().Name()]
	}
	if list == nil {
		return
	}
	c.ValidArgsFunction = func(c *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		switch {
		case len(args) == 0 || repeats:
			names := slices.DeleteFunc(lookUp(c, list, prefix), func(name string) bool { return slices.Contains(args, name) })
			return names, cobra.ShellCompDirectiveNoFileComp
		case words[len(words)-1] == "FILE":
			return nil, cobra.ShellCompDirectiveDefault
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}

func attachFlag(c *cobra.Command, name string, list lister) {
	if c.Flags().Lookup(name) == nil && c.PersistentFlags().Lookup(name) == nil {
		return
	}
	// This fails only for an inherited flag, which has its function already.
	_ = c.RegisterFlagCompletionFunc(name, func(c *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if name == "context" { // the selected cluster does not matter, and may be invalid
			names, _ := list(c)
			return matching(append(names, contexts.None), prefix), cobra.ShellCompDirectiveNoFileComp
		}
		return lookUp(c, list, prefix), cobra.ShellCompDirectiveNoFileComp
	})
}

// lookUp returns the names with a prefix in the cluster that the command would use. It returns none
// after any failure.
func lookUp(c *cobra.Command, list lister, prefix string) []string {
	ctx, cancel := context.WithTimeout(c.Context(), timeout)
	defer cancel()
	c.SetContext(ctx)
	c.SetIn(strings.NewReader("")) // without a terminal, nothing prompts for a password
	found := make(chan []string, 1)
	go func() {
		var names []string
		if cli.SelectCluster(c) == nil {
			names, _ = list(c)
		}
		found <- names
	}()
	select {
	case names := <-found:
		return matching(names, prefix)
	case <-ctx.Done():
		return nil
	}
}

// matching returns the names with a prefix, in order. Names that begin with two underscores are
// internal, and match only a prefix with an underscore.
func matching(names []string, prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(slices.Values(names)), func(name string) bool {
		return !strings.HasPrefix(name, prefix) || prefix == "" && strings.HasPrefix(name, catalog.ReservedPrefix) ||
			!plainName().MatchString(name) || strings.HasPrefix(name, "_activeHelp_") // cobra's marker for a hint
	})
}
