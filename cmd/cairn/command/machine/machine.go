package machine

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/previous"
	"cairn/cmd/cairn/cli/siteops"
	"cairn/engine/api"
	"cairn/platform/appliance/status"
	"cairn/platform/plaintext"
)

// Command returns `cairn machine`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "machine", Short: "Manage a machine that runs the cairn image",
		Example: "  cairn machine status --address press-3.lan --user anna --ca ca.pem",
	}
	cli.AddHTTP(c)
	c.PersistentFlags().String("secret-file", "",
		"file with the join secret, with which the machine commands can authenticate instead of --user and --ca; works even if the machine has no cluster")
	cli.Group(c)
	c.AddCommand(machineStatus(), machineLog(), machineLicences(), machineSettings(), machineSetTime(), machineDisks(), rebooting(machineInstall()), machineDataDisk(),
		machineAction("confirm", "Confirm the settings applied with `cairn machine settings`, so that they are not rolled back", "/appliance/settings/confirmation", "the settings are confirmed"),
		rebooting(machineAction("restart", "Restart the machine as soon as the cluster can keep working without this machine", "/appliance/reboot", "the machine will restart as soon as the cluster can tolerate it")),
		rebooting(machineAction("off", "Power off the machine as soon as the cluster can keep working without this machine", "/appliance/power-off", "the machine will power off as soon as the cluster can tolerate it")),
		machineReset(), machineRecover(), machineRejoin(), machineReach(), machineAddPeer(), machineEncrypt(), machineUnlock())
	for _, sub := range c.Commands() {
		run := sub.RunE
		sub.RunE = func(c *cobra.Command, args []string) error {
			return explainLocked(c, explainMissingRoute(withSecret(c, func() error { return run(c, args) })))
		}
	}
	return c
}

func rebooting(c *cobra.Command) *cobra.Command {
	c.RunE = siteops.GuardReboot(c, c.RunE)
	return c
}

// explainMissingRoute replaces the error of a node that lacks a machine's route.
func explainMissingRoute(err error) error {
	if refused, ok := errors.AsType[*cli.StatusError](err); ok && refused.Status == http.StatusNotFound {
		return &cli.StatusError{Status: refused.Status, Message: "this node does not run the cairn image, or runs an older image that lacks this command"}
	}
	return err
}

func machineStatus() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the machine's version, clock, network and last update", Args: cobra.NoArgs,
		Example: "  cairn machine status --address press-3.lan --user anna --ca ca.pem",
		RunE: func(c *cobra.Command, _ []string) error {
			var response api.ApplianceStatus
			if err := cli.CallAPI(c, http.MethodGet, "/appliance", nil, &response); err != nil {
				return err
			}
			return printStatus(cli.NewPrinter(c), statusOf(response))
		},
	}
}

// statusOf converts a response to the form that --json prints.
func statusOf(s api.ApplianceStatus) status.Status {
	return status.Status{
		Version: s.Version, Board: s.Board, Slot: s.Slot, Kept: s.Kept, Trial: s.Trial, Failure: (*status.Failure)(s.Failure),
		SecureBoot: s.SecureBoot, NeedsRecoveryKey: s.NeedsRecoveryKey, Network: s.Network, Undone: int(s.Rollback),
		Up: int(s.Up), Time: time.UnixMilli(int64(s.Time)).UTC(), TimeSource: s.TimeSource,
	}
}

func printStatus(out cli.Printer, got status.Status) error {
	if out.JSON {
		return out.Object(got)
	}
	line := fmt.Sprintf("version %s for %s, in slot %s, up for %v", got.Version, got.Board, got.Slot, time.Duration(got.Up)*time.Second)
	if got.SecureBoot {
		line += ", with Secure Boot"
	}
	if !got.Kept {
		line += "; on trial: " + got.Trial
	}
	out.Line(line)
	if f := got.Failure; f != nil {
		out.Line(fmt.Sprintf("the update to %s was rolled back: %s", f.Version, f.Why))
	}
	if got.Undone > 0 {
		out.Line(fmt.Sprintf("the settings will be rolled back in %v unless you run `cairn machine confirm`", time.Duration(got.Undone)*time.Second))
	}
	if got.NeedsRecoveryKey {
		out.Line("the machine needs its recovery key at the next boot")
	}
	out.Line(describeMachineClock(got))
	out.Line(strings.TrimSpace(got.Network))
	return nil
}

func machineLog() *cobra.Command {
	return &cobra.Command{
		Use: "log", Short: "Print the machine's kernel log and cairn log since boot", Args: cobra.NoArgs,
		Example: "  cairn machine log > machine.log",
		RunE:    func(c *cobra.Command, _ []string) error { return printPage(c, api.Prefix+"/appliance/log") },
	}
}

func machineLicences() *cobra.Command {
	return &cobra.Command{
		Use: "licences", Aliases: []string{"licenses"}, Short: "Print the licences and source versions of the software in the machine's image", Args: cobra.NoArgs,
		Example: "  cairn machine licences",
		RunE: func(c *cobra.Command, _ []string) error {
			err := printPage(c, api.Prefix+"/appliance/licences")
			if previous.LacksRoute(err) {
				return printPage(c, previous.LicencesPath)
			}
			return err
		},
	}
}

// printPage fetches path from the node and prints the response body.
func printPage(c *cobra.Command, path string) error {
	at, err := cli.HTTPClientOf(c)
	if err != nil {
		return err
	}
	text, err := at.Call(c.Context(), http.MethodGet, path, nil)
	if err == nil {
		_, err = c.OutOrStdout().Write(text)
	}
	return err
}

func machineSettings() *cobra.Command {
	return &cobra.Command{
		Use: "settings [CAIRN.TOML]", Short: "Print or replace the machine's configuration file, cairn.toml", Args: cobra.MaximumNArgs(1),
		Long: "Print the machine's cairn.toml, which contains the join secret, or replace it with the given\n" +
			"file. The node restarts with the new settings. They are rolled back after five minutes unless\n" +
			"you run `cairn machine confirm`.",
		Example: "  cairn machine settings > cairn.toml\n  cairn machine settings cairn.toml\n  cairn machine confirm",
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return printSettings(c)
			}
			return trySettings(c, args[0])
		},
	}
}

func printSettings(c *cobra.Command) error {
	var settings api.ApplianceSettings
	if err := cli.CallAPI(c, http.MethodGet, "/appliance/settings", nil, &settings); err != nil {
		return err
	}
	_, err := io.WriteString(c.OutOrStdout(), settings.Text)
	return err
}

func trySettings(c *cobra.Command, name string) error {
	file, err := plaintext.ReadFile(name)
	if err != nil {
		return err
	}
	text, err := plaintext.Text(file) // JSON would replace invalid bytes
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if err := cli.CallAPI(c, http.MethodPut, "/appliance/settings", api.ApplianceSettings{Text: string(text)}, nil); err != nil {
		return err
	}
	return cli.NewPrinter(c).Result("the node is restarting. Confirm the settings within five minutes: cairn machine confirm", map[string]any{"ok": true})
}

// describeMachineClock describes a machine's time and its time source.
func describeMachineClock(s status.Status) string {
	source := map[string]string{
		"": "not synchronised; `cairn machine set-time` sets it", "ntp": "from NTP", "cluster": "from other nodes", "admin": "set by an admin",
	}[s.TimeSource]
	return fmt.Sprintf("clock %s, %s", s.Time.Format(time.RFC3339), cmp.Or(source, "from an unknown source"))
}

func machineSetTime() *cobra.Command {
	return &cobra.Command{
		Use: "set-time [TIME]", Short: "Set the clock of a machine that has no time server", Args: cobra.MaximumNArgs(1),
		Long: "Set the machine's system clock and hardware clock to TIME (RFC 3339), or to this computer's\n" +
			"time. The request is refused if the machine gets its time from NTP or from other nodes.\n" +
			"If its node is running, this also does what `cairn cluster set-time` does.",
		Example: "  cairn machine set-time\n  cairn machine set-time 2027-03-01T14:30:00+01:00",
		RunE: func(c *cobra.Command, args []string) error {
			at := time.Now()
			if len(args) > 0 {
				var err error
				if at, err = time.Parse(time.RFC3339, args[0]); err != nil {
					return cli.Usage("invalid time %q: want a date, a time and a zone, such as 2027-03-01T14:30:00Z", args[0])
				}
			}
			err := cli.CallAPI(c, http.MethodPut, "/appliance/time", api.ApplianceTime{Time: api.Int64(at.UnixMilli())}, nil)
			if err == nil {
				cli.NewPrinter(c).Line("the machine's clock is set to " + at.UTC().Format(time.RFC3339))
			}
			return err
		},
	}
}

// machineAction returns a command that posts an empty request to path. If the request succeeds, the
// command prints the message in the last argument.
func machineAction(name, short, path, done string) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: short, Args: cobra.NoArgs, Example: "  cairn machine " + name + " --address press-3.lan --user anna --ca ca.pem",
		RunE: cli.Change(http.MethodPost, path, nil, done),
	}
}

func machineReset() *cobra.Command {
	c := &cobra.Command{
		Use: "reset", Short: "Erase all of the machine's data and settings, and restart it", Args: cobra.NoArgs,
		Long: "Erase all of the machine's data and settings, and restart it. It then behaves like a freshly\n" +
			"flashed SD card without a cairn.toml. Remove the node from its cluster first, or evict it\n" +
			"afterwards. If it is the only node, the users are erased even with --keep-settings. The\n" +
			"security policy then stays in force, and a new admin needs the join secret.",
		Example: "  cairn machine reset --i-know-that-data-are-lost",
	}
	keep := c.Flags().Bool("keep-settings", false, "erase only the data; the machine keeps its settings and rejoins the cluster as a new node")
	force := c.Flags().Bool("force", false, "erase the machine even if other nodes need its vote or its data")
	sure := c.Flags().Bool("i-know-that-data-are-lost", false, "confirm that the data will be erased")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if !*sure && *keep {
			return cli.Usage("this command erases all of the machine's data. If it is the only node, it restarts without users, and " +
				"a new admin needs the join secret. To proceed, add --i-know-that-data-are-lost")
		}
		if !*sure {
			return cli.Usage("this command erases all of the machine's data and settings. To proceed, add --i-know-that-data-are-lost")
		}
		err := cli.CallAPI(c, http.MethodPost, "/appliance/reset", api.ApplianceReset{KeepSettings: *keep, Force: *force}, nil)
		if err == nil {
			cli.NewPrinter(c).Line("the machine is restarting and will erase its data")
		}
		if err == nil && *keep {
			cli.NewPrinter(c).Line("if it is the only node, that includes the users: set it up in a browser, or run " +
				"`cairn user create NAME --role admin --secret-file FILE`")
		}
		return err
	}
	return c
}
