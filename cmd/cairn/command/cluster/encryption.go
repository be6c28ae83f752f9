package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/base/backoff"
	"cairn/platform/appliance/claim"
	"cairn/platform/appliance/settings"
)

// revocationTimeout is how long an eviction waits for the other nodes to delete their unlock keys.
const revocationTimeout = 20 * time.Second

var encryptionRoutes = cli.APIArea{Feature: "encryption", Timeout: time.Minute}

func clusterEncryption() *cobra.Command {
	c := &cobra.Command{
		Use: "encryption", Short: "Show which machines are encrypted, and what unlocks them", Args: cobra.NoArgs,
		Example: "  cairn cluster encryption",
		RunE: func(c *cobra.Command, _ []string) error {
			e, err := fetchEncryption(c)
			if err != nil {
				return err
			}
			return printEncryption(cli.NewPrinter(c), e)
		},
	}
	c.AddCommand(forgetCommand(), &cobra.Command{
		Use: "new-key FILE", Short: "Generate a recovery key in a new file, without contacting a node", Args: cobra.ExactArgs(1),
		Example: "  cairn cluster encryption new-key cairn-recovery-key.txt", RunE: newRecoveryKey,
	}, &cobra.Command{
		Use: "finish", Short: "Replace the secrets that were stored on unencrypted disks, once all machines are encrypted", Args: cobra.NoArgs,
		Long: "Replace the secrets that were stored on unencrypted disks, once all machines are encrypted. The\n" +
			"command replaces the join secret and the audit key, and starts a CA rotation with an overlap, so\n" +
			"that clients keep working. It lists the remaining steps, and is safe to repeat.",
		Example: "  cairn cluster encryption finish", RunE: finishEncryption,
	})
	return c
}

func fetchEncryption(c *cobra.Command) (e api.ClusterEncryption, _ error) {
	err := encryptionRoutes.Send(c, http.MethodGet, "/cluster/encryption", nil, &e)
	return e, err
}

func printEncryption(out cli.Printer, e api.ClusterEncryption) error {
	for _, n := range e.Nodes {
		if n.Cipher == "" {
			out.Line(fmt.Sprintf("node %d: not encrypted by cairn", n.Node))
			continue
		}
		var by []string
		for _, peer := range n.UnlockedBy {
			by = append(by, fmt.Sprint("node ", peer))
		}
		if n.TPM {
			by = append(by, "its TPM")
		}
		line := fmt.Sprintf("node %d: %s, unlocks with %s", n.Node, n.Cipher, cmp.Or(strings.Join(by, " or "), "the recovery key only"))
		if n.Locked {
			line += "; it is LOCKED, and has the fingerprint " + claim.Abbreviate(n.Fingerprint)
		}
		out.Line(line)
	}
	for _, r := range e.Revocations {
		out.Line(incomplete(r).Error())
	}
	return cli.PrintJSON(out, e)
}

func forgetCommand() *cobra.Command {
	return &cobra.Command{
		Use: "forget ID", Short: "Confirm that a removed node's machine was erased", Args: cobra.ExactArgs(1),
		Long: "Confirm that a removed node's machine was erased, which completes an eviction.\n\n" +
			"A machine that was removed from the cluster keeps the keys that unlock its peers, including a\n" +
			"stolen one. Reset that machine or destroy its disk before you run this command.",
		Example: "  cairn cluster encryption forget 3",
		RunE: func(c *cobra.Command, args []string) error {
			if err := encryptionRoutes.Send(c, http.MethodDelete, "/cluster/encryption/"+cli.PathSegment(args[0]), nil, nil); err != nil {
				return err
			}
			return cli.NewPrinter(c).Result("Node "+args[0]+" no longer counts as holding unlock keys.", map[string]any{"ok": true})
		},
	}
}

func incomplete(r api.UnlockRevocation) error {
	return fmt.Errorf("the eviction of node %d is incomplete, because these nodes have not deleted their unlock keys: %s. "+
		"A node of the cluster does so once it is online. Erase a removed machine, and run `cairn cluster encryption forget ID`", r.Node, strings.Trim(fmt.Sprint(r.Pending), "[]"))
}

// newRecoveryKey writes no newline, so that the file also works as the --key-file of cryptsetup.
func newRecoveryKey(c *cobra.Command, args []string) error {
	f, err := os.OpenFile(args[0], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(string(settings.NewRecoveryKey()))
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	text := "Wrote a recovery key to " + args[0] + ". Keep a copy away from the machines."
	return cli.NewPrinter(c).Result(text, map[string]any{"file": args[0]})
}

func finishEncryption(c *cobra.Command, _ []string) error {
	e, err := fetchEncryption(c)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(e.Nodes, func(n api.NodeEncryption) bool { return n.Cipher == "" }); i >= 0 {
		return fmt.Errorf("node %d is not encrypted, and would store the new secrets in plain: run `cairn machine encrypt` for it", e.Nodes[i].Node)
	}
	out := cli.NewPrinter(c)
	if e.OldSecret {
		if err := rotateAuditKey(c, out); err != nil { // first, because only the join secret's rotation is recorded
			return err
		}
		if err := cli.CallAPI(c, http.MethodPost, "/cluster/secret/rotation", nil, nil); err != nil {
			return err
		}
		out.Line("Replaced the join secret. Save the new one, and put it in each machine's settings: cairn cluster secret")
	}
	if e.OldCA {
		if err := encryptionRoutes.Send(c, http.MethodPost, "/ca/rotation", map[string]string{"step": "begin"}, nil); err != nil {
			return err
		}
		out.Line("Created a new CA. The old one works until you have done this:")
		out.Line("  1. Give all clients both CAs, and new certificates: cairn security rotate-ca --overlap --save-ca ca.pem")
		out.Line("  2. Retire the old CA: cairn security rotate-ca --finish --save-ca ca.pem")
	}
	return out.Result("cairn cannot replace the passwords of users, or the credentials of connectors, backups and notifications.\n"+
		"Change those that existed before the encryption.", map[string]any{"secret_replaced": e.OldSecret, "ca_overlap": e.OldCA})
}

func rotateAuditKey(c *cobra.Command, out cli.Printer) error {
	routes, errNone := encryptionRoutes, errors.New("the cluster has no audit key")
	routes.Explain = func(code, _ string) error { return map[string]error{"no_audit_key": errNone}[code] }
	err := routes.Send(c, http.MethodGet, "/audit/key", nil, nil)
	if errors.Is(err, errNone) {
		return nil
	}
	if err == nil {
		err = routes.Send(c, http.MethodPost, "/audit/key", nil, nil)
	}
	if err == nil {
		out.Line("Replaced the audit key. Give auditors the new one: cairn audit key")
	}
	return err
}

// mayHaveUnlockKeys takes the results of fetchEncryption.
func mayHaveUnlockKeys(e api.ClusterEncryption, err error) bool {
	return err != nil || slices.ContainsFunc(e.Nodes, func(n api.NodeEncryption) bool { return n.Cipher != "" })
}

// awaitRevocation returns an error unless all nodes confirm that they share no unlock key with a node.
func awaitRevocation(c *cobra.Command, node int32, timeout time.Duration) error {
	for began := time.Now(); ; {
		e, err := fetchEncryption(c)
		if slices.ContainsFunc(e.Nodes, func(n api.NodeEncryption) bool { return n.Node == node }) {
			err = errors.New("it is still listed as a node of the cluster")
		}
		if i := slices.IndexFunc(e.Revocations, func(r api.UnlockRevocation) bool { return r.Node == node }); i >= 0 {
			err = incomplete(e.Revocations[i])
		} else if err != nil {
			err = fmt.Errorf("the eviction of node %d may be incomplete, so check `cairn cluster encryption`: %w", node, err)
		}
		if err == nil || time.Since(began) >= timeout || !backoff.Sleep(c.Context(), time.Second) {
			return err
		}
	}
}

// describeEvictedDisk returns the heading for the list of what an evicted node's disk holds. The first
// argument is from before the eviction.
func describeEvictedDisk(e api.ClusterEncryption, node int32, revoked bool) string {
	switch i := slices.IndexFunc(e.Nodes, func(n api.NodeEncryption) bool { return n.Node == node }); {
	case i < 0 || e.Nodes[i].Cipher == "":
		return "is not encrypted by cairn, and still holds"
	case e.Nodes[i].TPM:
		return "is encrypted, but its TPM still unlocks it. It holds the recovery key, and"
	case !revoked:
		return "is encrypted, but a peer can still unlock it. It holds the recovery key, and"
	}
	return "is encrypted, and no node can unlock it any more. It is safe unless it was taken\n" +
		"while running or with another machine, or has reached this network since. It holds the recovery key, and"
}
