package mqtt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/mqtt/mosquitto"
	"cairn/engine/api"
	"cairn/engine/api/client"
	"cairn/platform/plaintext"
)

var importArea = cli.APIArea{Feature: "an import from Mosquitto", Timeout: 2 * time.Minute, ResponseBytesMax: 64 << 20}

// importer is one run of `cairn mqtt import`.
type importer struct {
	command *cobra.Command

	dryRun, yes, merge, noRetained, partial, prune bool
	port                                           int
	login                                          mosquitto.Login
	passwordFile                                   string

	plan       *mosquitto.Plan
	copied     *mosquitto.Copy // nil unless the retained messages have been read
	difference mosquitto.Difference
}

func importCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "import MOSQUITTO.CONF", Short: "Import Mosquitto's users, ACLs, bridges and retained messages", Args: cobra.ExactArgs(1),
		Long: "Read Mosquitto's configuration with its password file and ACL file, and copy the retained messages\n" +
			"from the running broker. The command first shows what it will do, names each line that it cannot\n" +
			"take over, and asks for confirmation. It refuses if a client could gain a right, for example\n" +
			"because the cluster does not enforce ACLs. It changes no existing user, and can be run again.\n\n" +
			"Devices keep their passwords, which are valid only for MQTT. Bridges become paused connectors:\n" +
			"resume them once Mosquitto has stopped and the devices have reconnected.",
		Example: "  cairn mqtt import /etc/mosquitto/mosquitto.conf --dry-run\n" +
			"  cairn mqtt import mosquitto.conf --mosquitto-user backup --mosquitto-password-file password.txt --yes",
	}
	i, f := new(importer), c.Flags()
	f.BoolVar(&i.dryRun, "dry-run", false, "only show what the import would do")
	f.BoolVar(&i.yes, "yes", false, "import without asking")
	f.BoolVar(&i.merge, "merge", false, "let the file's ACLs also apply to the cluster's own users, and the cluster's ACLs to the imported users")
	f.IntVar(&i.port, "listener", 0, "port of the listener whose users and ACLs are imported, if Mosquitto's listeners differ")
	f.StringVar(&i.login.Address, "mosquitto-address", "", "host:port, mqtts://host:port or Unix socket of the running Mosquitto (default: a listener in the file, on this machine)")
	f.StringVar(&i.login.User, "mosquitto-user", "", "user of Mosquitto who may read every topic")
	f.StringVar(&i.passwordFile, "mosquitto-password-file", "", "file that contains that user's password (default: prompt, or read standard input)")
	f.BoolVar(&i.noRetained, "no-retained", false, "leave out the retained messages, so that Mosquitto need not run")
	f.BoolVar(&i.partial, "partial", false, "copy the retained messages even if some may be missing")
	f.BoolVar(&i.prune, "prune", false, "delete the retained messages of an earlier import that Mosquitto no longer has")
	c.RunE = func(c *cobra.Command, args []string) error {
		if i.passwordFile != "" && i.login.User == "" {
			return cli.Usage("--mosquitto-password-file needs --mosquitto-user")
		}
		i.command = c
		return i.run(args[0])
	}
	return c
}

func (i *importer) run(file string) error {
	if err := i.prepare(file); err != nil {
		return err
	}
	out := cli.NewPrinter(i.command)
	i.printPlan(out)
	var refusal error
	switch {
	case i.plan.Blocked():
		refusal = errors.New("nothing was changed, because the import is refused")
	case i.isEmpty():
		out.Line("The cluster already has everything that can be imported.")
	case i.dryRun:
		out.Line("Nothing was changed, because of --dry-run.")
	case !i.yes && (out.JSON || !cli.Confirm(i.command, "Import?")):
		refusal = errors.New("nothing was changed; to import, add --yes")
	default:
		if err := i.apply(); err != nil {
			return fmt.Errorf("%w; the import is incomplete, and can be run again", err)
		}
		i.printResult(out)
		return cli.PrintJSON(out, i.report(true))
	}
	return errors.Join(cli.PrintJSON(out, i.report(false)), refusal)
}

// prepare reads Mosquitto and the cluster, and changes neither.
func (i *importer) prepare(file string) error {
	host, _ := os.Hostname() // only names a bridge's session
	setup, err := mosquitto.Read(file, i.port, host)
	if err != nil {
		return cli.Usage("%w", err)
	}
	cluster, err := i.readCluster()
	if err != nil {
		return err
	}
	if i.plan = setup.Plan(cluster, i.merge); !i.plan.Blocked() {
		if cluster.InvalidBridges, err = i.validateBridges(); err != nil {
			return err
		}
		i.plan = setup.Plan(cluster, i.merge)
	}
	if i.noRetained || i.plan.Blocked() {
		return nil
	}
	if i.copied, err = i.copyRetained(setup, int(cluster.MessageBytesMax)); err != nil {
		i.plan.Remarks = append(i.plan.Remarks, mosquitto.Remark{Text: err.Error() + "; --no-retained leaves them out", Blocks: true})
		return nil //nolint:nilerr // the plan names what blocks it
	}
	for _, gap := range i.copied.Gaps {
		if !i.partial {
			gap += "; --partial copies the others"
		}
		i.plan.Remarks = append(i.plan.Remarks, mosquitto.Remark{Text: gap, Blocks: !i.partial})
	}
	i.difference, err = i.compare()
	return err
}

func (i *importer) readCluster() (*mosquitto.Cluster, error) {
	var cluster mosquitto.Cluster
	var acls api.MQTTACLs
	if err := importArea.Send(i.command, http.MethodGet, "/mqtt/import", nil, &cluster.MQTTImportTarget); err != nil {
		return nil, err
	}
	if err := importArea.Send(i.command, http.MethodGet, "/mqtt/acls", nil, &acls); err != nil {
		return nil, err
	}
	cluster.ACLs = acls.ACLs
	connectors, err := cli.FetchAPI(i.command, importArea, (*client.Client).Connectors)
	for _, connector := range connectors {
		cluster.Connectors = append(cluster.Connectors, connector.Name)
	}
	return &cluster, err
}

// validateBridges returns the cluster's objections to the planned bridges, by name.
func (i *importer) validateBridges() (map[string]string, error) {
	faults := map[string]string{}
	for _, bridge := range i.plan.Bridges {
		err := i.post("/connector-validations", bridge)
		if problem, ok := errors.AsType[*api.Problem](err); ok && problem.Status == http.StatusBadRequest {
			faults[bridge.Name] = problem.Message
		} else if err != nil {
			return nil, fmt.Errorf("validate connector %s: %w", bridge.Name, err)
		}
	}
	return faults, nil
}

func (i *importer) copyRetained(setup *mosquitto.Setup, messageBytesMax int) (_ *mosquitto.Copy, err error) {
	if i.login.Address = cmp.Or(i.login.Address, setup.Address()); i.login.Address == "" {
		return nil, errors.New("the retained messages need a listener without WebSocket, client certificates or a mount point: name one with --mosquitto-address")
	}
	if i.passwordFile != "" {
		content, err := plaintext.ReadFile(i.passwordFile)
		if err != nil {
			return nil, fmt.Errorf("cannot read the password for the retained messages: %w", err)
		}
		if i.login.Password, err = cli.PasswordOf(content); err != nil {
			return nil, fmt.Errorf("%s: %w", i.passwordFile, err)
		}
	} else if i.login.User != "" {
		if i.login.Password, err = cli.ReadPassword(i.command, "Mosquitto's password for "+i.login.User+": "); err != nil {
			return nil, err
		}
	}
	copied, err := setup.Retained(i.command.Context(), i.login, messageBytesMax, func(pause time.Duration) {
		cli.Note(i.command, "waiting %s for Mosquitto to count its retained messages", pause.Round(time.Second))
	})
	if errors.Is(err, mosquitto.ErrLogin) {
		err = fmt.Errorf("%w: check --mosquitto-user and its password", err)
	}
	return copied, err
}

// compare compares the copy with the cluster's current retained messages.
func (i *importer) compare() (mosquitto.Difference, error) {
	stored := mosquitto.Stored{}
	err := use(i.command, 0, func(ctx context.Context, node *client.Client) error {
		return client.Stream(ctx, node, "/mqtt/import/retained", func(page *api.MQTTImportMessages) error {
			for _, m := range page.Messages {
				stored.Add(m)
			}
			return nil
		})
	})
	return i.copied.Compare(stored, time.Now()), err
}

func (i *importer) isEmpty() bool {
	return len(i.plan.Users)+len(i.plan.ACLs)+len(i.plan.Bridges)+len(i.difference.Missing)+len(i.pruned()) == 0
}

// pruned returns the topics whose messages are deleted.
func (i *importer) pruned() []string {
	if !i.prune {
		return nil
	}
	return i.difference.Stale
}
