// Command cairn is the project's only binary. `cairn start` runs a node; the other subcommands are
// client and administration tools.
//
// Each subcommand has its own file, and this file assembles them. Logic that can live in a package
// of the engine does not belong here.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"cairn/platform/plaintext"
)

// version is set by the build.
var version = "unknown"

// Exit codes that scripts can rely on.
const (
	exitOK      = 0
	exitFailed  = 1 // the operation failed
	exitUsage   = 2 // invalid command line
	exitUnready = 3 // no server is reachable or ready
)

// exitError is an error with a specific exit code.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

// usage returns an error for an invalid command line.
func usage(format string, args ...any) error {
	return &exitError{exitUsage, fmt.Errorf(format, args...)}
}

func main() {
	runAsInit(runWithin)
	os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// newRoot returns a root command with the given subcommands, and the conventions that they share.
func newRoot(commands ...*cobra.Command) *cobra.Command {
	root := &cobra.Command{
		Use:           "cairn",
		Short:         "A Kafka- and ZooKeeper-compatible server for a few cheap machines, in one binary",
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       version,

		PersistentPreRunE: func(c *cobra.Command, args []string) error {
			if err := applyContext(c, args); err != nil {
				return err
			}
			return refuseDash(c, args)
		},
	}
	root.PersistentFlags().Bool("json", false, "print machine-readable JSON, one value per line")
	root.SetFlagErrorFunc(flagError)
	root.AddCommand(commands...)
	group(root)
	checkArgs(root)
	acceptHabits(root)
	return root
}

// rootCommand returns the root command with all its subcommands.
func rootCommand() *cobra.Command {
	return newRoot(
		startCommand(), versionCommand(),
		topicCommand(), groupCommand(), brokerCommand(), transactionCommand(),
		produceCommand(), consumeCommand(), getCommand(), logsCommand(),
		zkCommand(),
		clusterCommand(), joinCommand(), kubernetesCommand(),
		securityCommand(), userCommand(), aclCommand(), quotaCommand(), tokenCommand(), clientConfigCommand(),
		backupCommand(), restoreCommand(),
		connectCommand(),
		transformCommand(), modelCommand(),
		auditCommand(),
		dataCommand(), dumpCommand(),
		doctorCommand(), scrubCommand(),
		machineCommand(), probeCommand(), tuneCommand(),
		contextCommand(),
	)
}

// run executes the command line and returns the exit code.
func run(args []string, in io.Reader, out, errs io.Writer) int {
	return runWithin(context.Background(), args, in, out, errs)
}

// runWithin is like run, but stops the command when ctx is canceled.
func runWithin(ctx context.Context, args []string, in io.Reader, out, errs io.Writer) int {
	return execute(ctx, rootCommand(), args, in, out, errs)
}

// execute runs a command line, prints its error with any advice, and returns the exit code.
func execute(ctx context.Context, root *cobra.Command, args []string, in io.Reader, out, errs io.Writer) int {
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errs)
	ctx = withCertificateNote(ctx)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return exitOK
	}
	errs = root.ErrOrStderr() // a command may have replaced it
	_, _ = fmt.Fprintln(errs, "cairn:", plaintext.EscapeText(err.Error()))
	if text := cmp.Or(certificateAdvice(ctx, err), advice(err)); text != "" {
		_, _ = fmt.Fprintln(errs, text)
	}
	var exit *exitError
	if errors.As(err, &exit) {
		return exit.code
	}
	return exitFailed
}

// group configures c as a command that only holds subcommands. An unknown subcommand is then a
// usage error instead of a request for help.
func group(c *cobra.Command) {
	c.Args = cobra.ArbitraryArgs
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return c.Help()
		}
		return usage("unknown command %q; `%s --help` lists the commands", args[0], c.CommandPath())
	}
}

// checkArgs reports a wrong number of arguments as a usage error, for a command and all its
// subcommands.
func checkArgs(c *cobra.Command) {
	if check := c.Args; check != nil {
		c.Args = func(c *cobra.Command, args []string) error {
			if err := check(c, args); err != nil {
				return usage("%w; usage: %s", err, c.UseLine())
			}
			return nil
		}
	}
	for _, sub := range c.Commands() {
		checkArgs(sub)
	}
}
