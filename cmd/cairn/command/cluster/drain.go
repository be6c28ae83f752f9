package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/base/backoff"
	"cairn/platform/unixsocket"

	"github.com/spf13/cobra"
)

const (
	drainPath = api.Prefix + "/cluster/drain"
	// drainPollInterval is the delay between two requests that advance a drain.
	drainPollInterval = 500 * time.Millisecond
	// drainRequestTimeout limits one of these requests.
	drainRequestTimeout = 2 * time.Minute
)

func clusterDrain() *cobra.Command {
	c := &cobra.Command{
		Use: "drain", Short: "Move a running node's replicas to other nodes, and then remove the node from the cluster", Args: cobra.NoArgs,
		Long: "Move all replicas off the node that the command connects to, and then remove that node from the\n" +
			"cluster. Each replica is dropped only after its replacement is in sync.\n\n" +
			"The command returns when the node has left the cluster; stop the node then. At its next start,\n" +
			"the node deletes its data. If it has a secret-file, it then waits until you run `cairn join`.\n\n" +
			"If you interrupt the command, the replicas keep moving. Run it again to finish. Until the node\n" +
			"has left, --cancel or a restart of the node cancels the drain.",
		Example: "  cairn cluster drain\n  cairn cluster drain --cancel",
	}
	cancel := c.Flags().Bool("cancel", false, "cancel the drain, so that the node gets replicas again")
	c.RunE = func(c *cobra.Command, _ []string) error {
		at, err := drainTarget(c)
		if err != nil {
			return err
		}
		if !*cancel {
			return drain(c, at)
		}
		if err := at.CallWithin(c.Context(), drainRequestTimeout, http.MethodDelete, drainPath, nil, nil); err != nil {
			return err
		}
		return cli.NewPrinter(c).Result("The node is not draining.", map[string]any{"ok": true})
	}
	return c
}

// drainTarget returns a client for the node to drain. If CAIRN_DATA selects the node, only the socket
// in that directory is used: the default port and the service's socket may belong to another node,
// which the drain would remove.
func drainTarget(c *cobra.Command) (*cli.HTTPClient, error) {
	if data := cli.SelectedData(c.Context()); data != "" && !cli.RequiresTCP(c, "http") {
		n := cli.LocalSocket(unixsocket.Paths(data)[0])
		return n.Console(), cli.CheckTarget(c, "http", n)
	}
	return cli.HTTPClientOf(c)
}

// drainUntilRefused is like drain, but retries after temporary failures. Kubernetes stops a pod as soon
// as its preStop hook exits, and never repeats the hook.
func drainUntilRefused(c *cobra.Command, at *cli.HTTPClient) error {
	reported := ""
	for {
		err := drain(c, at)
		if err == nil || isPermanentDrainError(err) {
			return err
		}
		if err.Error() != reported {
			reported = err.Error()
			cli.Note(c, "retrying the drain request: %s", reported)
		}
		if !backoff.Sleep(c.Context(), drainPollInterval) {
			return err
		}
	}
}

// isPermanentDrainError reports whether the same request would fail again.
func isPermanentDrainError(err error) bool {
	if response, ok := errors.AsType[*cli.StatusError](err); ok {
		return response.Status < http.StatusInternalServerError &&
			response.Status != http.StatusRequestTimeout && response.Status != http.StatusTooManyRequests
	}
	exit, ok := errors.AsType[*cli.ExitError](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted || ok && exit.Code == cli.ExitUsage
}

// drain repeats the drain request until the node has left its cluster.
func drain(c *cobra.Command, at *cli.HTTPClient) error {
	reported := ""
	for {
		var status api.NodeDrain
		if err := at.CallWithin(c.Context(), drainRequestTimeout, http.MethodPost, drainPath, nil, &status); err != nil {
			return err
		}
		if status.Left {
			text := fmt.Sprintf("Node %d has left the cluster. Stop it now.", status.Node)
			return cli.NewPrinter(c).Result(text, map[string]any{"node": status.Node, "left": true})
		}
		if status.Waiting != reported {
			reported = status.Waiting
			cli.Note(c, "waiting for %s", reported)
		}
		if !backoff.Sleep(c.Context(), drainPollInterval) {
			return context.Cause(c.Context())
		}
	}
}
