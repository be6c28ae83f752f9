package machine

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/base/backoff"
)

const conversionPoll = 10 * time.Second

var encryptionRoutes = cli.APIArea{Feature: "encryption", Timeout: time.Minute}

func machineEncrypt() *cobra.Command {
	c := &cobra.Command{
		Use: "encrypt", Short: "Convert a machine of a cluster to an encrypted data partition", Args: cobra.NoArgs,
		Long: "Erase the machine's data, encrypt its partition, and let it rejoin as a new node with its other\n" +
			"settings. The cluster must have three voters, and other nodes must have all of the machine's\n" +
			"data. The command returns once every partition is in sync again. Interrupting it does not\n" +
			"cancel the conversion.",
		Example: "  cairn machine encrypt --recovery-key-file cairn-recovery-key.txt --address press-3.lan --user anna --ca ca.pem",
	}
	readKey := addRecoveryKey(c)
	tpm := c.Flags().Bool("tpm", false, "also let the machine's TPM unlock it, even away from its peers")
	c.RunE = func(c *cobra.Command, _ []string) error {
		key, err := readKey()
		if err != nil {
			return err
		}
		request := api.EncryptionRequest{RecoveryKey: string(key), TPM: *tpm}
		err = encryptionRoutes.Send(c, http.MethodPost, "/appliance/encryption", request, nil)
		if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == "already_encrypted" {
			cli.Note(c, "the machine is already encrypted, and keeps its recovery key")
		} else if err != nil {
			return err
		}
		e, err := awaitConversion(c)
		if err != nil {
			return err
		}
		next := "Now run `cairn cluster encryption finish`."
		if i := slices.IndexFunc(e.Nodes, func(n api.NodeEncryption) bool { return n.Cipher == "" }); i >= 0 {
			next = fmt.Sprintf("Continue with the machine of node %d.", e.Nodes[i].Node)
		}
		text := fmt.Sprintf("The machine is encrypted, and is now node %d. %s", e.Node, next)
		return cli.NewPrinter(c).Result(text, map[string]any{"ok": true, "node": e.Node})
	}
	return c
}

func awaitConversion(c *cobra.Command) (api.ClusterEncryption, error) {
	for shown := ""; backoff.Sleep(c.Context(), conversionPoll); {
		var e api.ClusterEncryption
		err := encryptionRoutes.Send(c, http.MethodGet, "/cluster/encryption?check=true", nil, &e)
		own := slices.IndexFunc(e.Nodes, func(n api.NodeEncryption) bool { return n.Node == e.Node })
		waiting := "the machine overwrites its plain data and rejoins; its screen shows the progress"
		switch {
		case err != nil || own < 0:
		case e.Converting:
			waiting = "the node stops as soon as the cluster can tolerate it"
		case e.Nodes[own].Cipher == "":
			return e, errors.New("the machine has kept its plain data: `cairn machine log` says why; repeat the command")
		case e.Unsettled != "":
			waiting = "the machine has rejoined, and replaces its former node"
		case len(e.Nodes[own].UnlockedBy) == 0 && !e.Nodes[own].TPM:
			waiting = "no peer can unlock the machine yet; that needs another machine with this release of the image"
		default:
			return e, nil
		}
		if waiting != shown {
			shown = waiting
			_, _ = fmt.Fprintln(c.ErrOrStderr(), "waiting:", waiting)
		}
	}
	return api.ClusterEncryption{}, errors.New("the conversion continues: `cairn cluster encryption` shows its result")
}
