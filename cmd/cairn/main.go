// Command cairn is the project's only binary. `cairn start` runs a node; the other subcommands are
// client and administration tools.
//
// Each group of commands has a package below internal/cmd, and this file assembles them. The tests
// beside it run whole command lines against real nodes, so that one test binary serves all groups.
package main

import (
	"context"
	"io"
	"os"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/internal/cli"
	"cairn/cmd/cairn/internal/cmd/audit"
	"cairn/cmd/cairn/internal/cmd/backup"
	"cairn/cmd/cairn/internal/cmd/broker"
	"cairn/cmd/cairn/internal/cmd/cluster"
	"cairn/cmd/cairn/internal/cmd/connect"
	"cairn/cmd/cairn/internal/cmd/contextcmd"
	"cairn/cmd/cairn/internal/cmd/data"
	"cairn/cmd/cairn/internal/cmd/demo"
	"cairn/cmd/cairn/internal/cmd/fleet"
	"cairn/cmd/cairn/internal/cmd/group"
	"cairn/cmd/cairn/internal/cmd/health"
	"cairn/cmd/cairn/internal/cmd/machine"
	"cairn/cmd/cairn/internal/cmd/mqtt"
	"cairn/cmd/cairn/internal/cmd/notify"
	"cairn/cmd/cairn/internal/cmd/records"
	"cairn/cmd/cairn/internal/cmd/schema"
	"cairn/cmd/cairn/internal/cmd/security"
	"cairn/cmd/cairn/internal/cmd/server"
	"cairn/cmd/cairn/internal/cmd/site"
	"cairn/cmd/cairn/internal/cmd/summarize"
	"cairn/cmd/cairn/internal/cmd/topic"
	"cairn/cmd/cairn/internal/cmd/transaction"
	"cairn/cmd/cairn/internal/cmd/transform"
	"cairn/cmd/cairn/internal/cmd/zk"
	"cairn/cmd/cairn/internal/completion"
	"cairn/engine/node"
)

// version is set by the build.
var version = "unknown"

func main() {
	cli.Version = version
	server.RunAsInit(runWithin)
	os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// rootCommand returns the root command with all its subcommands.
func rootCommand() *cobra.Command {
	topics, schemas := topic.Command(), schema.Codec{}
	topics.AddCommand(cli.Shortcut(records.ProduceCommand(schemas), "cairn produce"), cli.Shortcut(records.ConsumeCommand(schemas, node.CompileJQ), "cairn consume"))
	section := func(title string, commands ...*cobra.Command) cli.Section {
		return cli.Section{Title: title, Commands: commands}
	}
	root := cli.NewRoot(
		section("Run a node", server.StartCommand(), demo.Command(), cluster.StatusCommand(), health.DoctorCommand(), health.AcknowledgeCommand(), health.SupportBundleCommand(), notify.Command()),
		section("Write and read data", records.ProduceCommand(schemas), records.ConsumeCommand(schemas, node.CompileJQ), records.GetCommand(schemas), summarize.Command(), schema.Command(), records.LogsCommand(), mqtt.Command(), zk.Command()),
		section("Manage Kafka", topics, group.Command(), broker.Command(), transaction.Command()),
		section("Collect, process and forward records", connect.Command(), transform.Command(), transform.ModelCommand()),
		section("Form and reach clusters", cluster.Command(), cluster.JoinCommand(), contextcmd.Command(), security.ClientConfigCommand(), fleet.Command()),
		section("Set up a site from a file", site.ExportCommand(), site.DiffCommand(), site.ApplyCommand()),
		section("Secure a cluster",
			security.Command(), security.UserCommand(), security.ACLCommand(), security.QuotaCommand(), security.TokenCommand(), audit.Command()),
		section("Protect stored data", backup.Command(), backup.RestoreCommand(), health.ScrubCommand(), data.Command(), data.DumpCommand()),
		section("Set up machines", machine.ProbeCommand(), machine.TuneCommand(), machine.Command(), cluster.KubernetesCommand()),
		section("Other commands", server.VersionCommand()),
	)
	completion.Attach(root)
	return root
}

// run executes the command line and returns the exit code.
func run(args []string, in io.Reader, out, errs io.Writer) int {
	return runWithin(context.Background(), args, in, out, errs)
}

// runWithin is like run, but stops the command when ctx is canceled.
func runWithin(ctx context.Context, args []string, in io.Reader, out, errs io.Writer) int {
	return cli.Execute(ctx, rootCommand(), args, in, out, errs)
}
