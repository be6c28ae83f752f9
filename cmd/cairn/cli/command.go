package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"

	"github.com/spf13/cobra"

	"cairn/platform/plaintext"
)

// Version is the binary's version. Package main sets it before any command runs.
var Version = "unknown"

// Keys of cobra.Command.Annotations.
const (
	groupKey    = "cairn.group"
	shortcutKey = "cairn.shortcut"
)

// NewRoot returns a root command with the sections' commands, and the conventions that they share.
func NewRoot(sections ...Section) *cobra.Command {
	root := &cobra.Command{
		Use:           "cairn",
		Short:         "A Kafka, ZooKeeper and MQTT server for a few cheap machines, in one binary",
		Example:       "  cairn start\n  cairn produce hello 'first record'\n  cairn consume hello --from start\n  cairn topic list --address node-1.lan",
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       Version,

		PersistentPreRunE: func(c *cobra.Command, args []string) error {
			if err := CheckSystem(c, runtime.GOOS); err != nil {
				return err
			}
			if err := SelectCluster(c); err != nil {
				return err
			}
			return RefuseDash(c, args)
		},
	}
	root.PersistentFlags().Bool("json", false, "print machine-readable JSON, one value per line")
	root.SetFlagErrorFunc(flagError)
	root.SetHelpFunc(func(c *cobra.Command, _ []string) {
		out := c.OutOrStdout()
		if asksForConnectionHelp(c) {
			_, _ = io.WriteString(out, connectionPage(c, columnsOf(out)))
			return
		}
		_, _ = io.WriteString(out, helpPage(c, sections, columnsOf(out)))
		if err := unknownHelpTopic(c); err != nil {
			Note(c, "%v", err) // a request for help always exits with 0
		}
	})
	for _, s := range sections {
		root.AddCommand(s.Commands...)
	}
	Group(root)
	Walk(root, checkArgs)
	Walk(root, completeConnectionFlags)
	acceptHabits(root)
	return root
}

// SelectCluster sets a command's connection flags from its context and from --address.
func SelectCluster(c *cobra.Command) error {
	if IsGroup(c) {
		return nil
	}
	if err := applyData(c); err != nil {
		return err
	}
	if err := applyContext(c); err != nil {
		return err
	}
	return applyAddress(c)
}

// Execute runs a command line, prints its error with any advice, and returns the exit code.
func Execute(ctx context.Context, root *cobra.Command, args []string, in io.Reader, out, errs io.Writer) int {
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errs)
	ctx = withTarget(WithCertificateNote(ctx))
	err := root.ExecuteContext(ctx)
	if err == nil {
		return ExitOK
	}
	errs = root.ErrOrStderr() // a command may have replaced it
	_, _ = fmt.Fprintln(errs, "cairn:", plaintext.EscapeText(WithKafkaSentences(err.Error())))
	code, addressAdvice := ExitFailed, ""
	if exit, ok := errors.AsType[*ExitError](err); ok {
		code = exit.Code
	}
	if code == ExitUnready {
		addressAdvice = targetOf(ctx).advice
	}
	if text := cmp.Or(certificateAdvice(ctx, err), Advice(err), addressAdvice); text != "" {
		_, _ = fmt.Fprintln(errs, text)
	}
	return code
}

// Walk visits a command and all commands below it, parents first.
func Walk(c *cobra.Command, visit func(*cobra.Command)) {
	visit(c)
	for _, sub := range c.Commands() {
		Walk(sub, visit)
	}
}

// Group configures c as a command that only holds subcommands. An unknown subcommand is then a
// usage error instead of a request for help.
func Group(c *cobra.Command) {
	c.Annotations = map[string]string{groupKey: "true"}
	c.Args = cobra.ArbitraryArgs
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return c.Help()
		}
		return unknownCommand(c, args[0])
	}
}

// IsGroup reports whether a command only holds subcommands. `cairn backup` has subcommands, but is
// no group.
func IsGroup(c *cobra.Command) bool { return c.Annotations[groupKey] != "" }

// Shortcut marks c as a second instance of the command at a path, for a place where users look for it.
func Shortcut(c *cobra.Command, path string) *cobra.Command {
	c.Annotations = map[string]string{shortcutKey: path}
	c.Long = cmp.Or(c.Long, c.Short+".") + "\n\nThis command is the same as `" + path + "`."
	return c
}

// ShortcutOf returns the path of the command that c is a shortcut for, or "".
func ShortcutOf(c *cobra.Command) string { return c.Annotations[shortcutKey] }

// checkArgs makes a command report a wrong number of arguments as a usage error.
func checkArgs(c *cobra.Command) {
	check := c.Args
	if check == nil {
		return
	}
	c.Args = func(c *cobra.Command, args []string) error {
		switch err := check(c, args); {
		case err == nil:
			return nil
		case c.HasSubCommands() && len(args) > 0 && len(similarCommands(c, args[0])) > 0:
			return unknownCommand(c, args[0])
		default:
			return Usage("%w; usage: %s", err, c.UseLine())
		}
	}
}
