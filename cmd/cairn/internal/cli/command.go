package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"cairn/platform/plaintext"
)

// Version is the binary's version. Package main sets it before any command runs.
var Version = "unknown"

// NewRoot returns a root command with the given subcommands, and the conventions that they share.
func NewRoot(commands ...*cobra.Command) *cobra.Command {
	root := &cobra.Command{
		Use:           "cairn",
		Short:         "A Kafka- and ZooKeeper-compatible server for a few cheap machines, in one binary",
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       Version,

		PersistentPreRunE: func(c *cobra.Command, args []string) error {
			if err := applyContext(c, args); err != nil {
				return err
			}
			return RefuseDash(c, args)
		},
	}
	root.PersistentFlags().Bool("json", false, "print machine-readable JSON, one value per line")
	root.SetFlagErrorFunc(flagError)
	root.AddCommand(commands...)
	Group(root)
	checkArgs(root)
	acceptHabits(root)
	return root
}

// Execute runs a command line, prints its error with any advice, and returns the exit code.
func Execute(ctx context.Context, root *cobra.Command, args []string, in io.Reader, out, errs io.Writer) int {
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errs)
	ctx = WithCertificateNote(ctx)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return ExitOK
	}
	errs = root.ErrOrStderr() // a command may have replaced it
	_, _ = fmt.Fprintln(errs, "cairn:", plaintext.EscapeText(err.Error()))
	if text := cmp.Or(certificateAdvice(ctx, err), Advice(err)); text != "" {
		_, _ = fmt.Fprintln(errs, text)
	}
	var exit *ExitError
	if errors.As(err, &exit) {
		return exit.Code
	}
	return ExitFailed
}

// Group configures c as a command that only holds subcommands. An unknown subcommand is then a
// usage error instead of a request for help.
func Group(c *cobra.Command) {
	c.Args = cobra.ArbitraryArgs
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return c.Help()
		}
		return Usage("unknown command %q; `%s --help` lists the commands", args[0], c.CommandPath())
	}
}

// checkArgs reports a wrong number of arguments as a usage error, for a command and all its
// subcommands.
func checkArgs(c *cobra.Command) {
	if check := c.Args; check != nil {
		c.Args = func(c *cobra.Command, args []string) error {
			if err := check(c, args); err != nil {
				return Usage("%w; usage: %s", err, c.UseLine())
			}
			return nil
		}
	}
	for _, sub := range c.Commands() {
		checkArgs(sub)
	}
}
