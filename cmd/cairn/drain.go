package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"
)

const (
	// drainPollInterval is the delay between two requests that advance a drain.
	drainPollInterval = 500 * time.Millisecond
	// drainRequestTimeout limits one of these requests.
	drainRequestTimeout = 2 * time.Minute
)

func clusterDrain() *cobra.Command {
	c := &cobra.Command{
		Use: "drain", Short: "Move a running node's replicas to other nodes, and then remove the node from the cluster", Args: cobra.NoArgs,
		Long: "Drain the node that the command connects to. Each replica is dropped only after its replacement\n" +
			"is in sync. The command returns when the node has left the cluster; stop the node then. Its next\n" +
			"start deletes its data, and with secret-file it joins again as a new node.\n\n" +
			"If you interrupt the command, the replicas keep moving. Run it again to finish. Until the node\n" +
			"has left, --cancel or a restart of the node cancels the drain.",
		Example: "  cairn cluster drain\n  cairn cluster drain --cancel",
	}
	cancel := c.Flags().Bool("cancel", false, "cancel the drain, so that the node gets replicas again")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if !*cancel {
			return drain(c)
		}
		if err := clusterPost(c, "/drain/cancel", struct{}{}); err != nil {
			return err
		}
		return newPrinter(c).result("The node is not draining.", map[string]any{"ok": true})
	}
	return c
}

// drainUntilRefused is like drain, but retries after any failure except a usage error and the node's
// refusal. Kubernetes stops a pod as soon as its preStop hook exits, and never repeats the hook.
func drainUntilRefused(c *cobra.Command) error {
	for {
		err := drain(c)
		refusal, responded := errors.AsType[*statusError](err)
		exit, coded := errors.AsType[*exitError](err)
		if err == nil || responded && refusal.status == http.StatusConflict || coded && exit.code == exitUsage {
			return err
		}
		note(c, "the drain request failed, and is retried: %v", err)
		select {
		case <-time.After(drainPollInterval):
		case <-c.Context().Done():
			return err
		}
	}
}

// drain repeats the drain request until the node has left its cluster.
func drain(c *cobra.Command) error {
	// Select the node once: the probe of its socket can time out while the drain keeps it busy.
	at, err := consoleOf(c)
	if err != nil {
		return err
	}
	reported := ""
	for {
		var status struct {
			Node    int32  `json:"node"`
			Left    bool   `json:"left"`
			Waiting string `json:"waiting"`
		}
		if err := at.callWithin(c.Context(), drainRequestTimeout, http.MethodPost, "/cluster/drain", []byte("{}"), &status); err != nil {
			return err
		}
		if status.Left {
			text := fmt.Sprintf("Node %d has left the cluster. Stop it now.", status.Node)
			return newPrinter(c).result(text, map[string]any{"node": status.Node, "left": true})
		}
		if status.Waiting != reported {
			reported = status.Waiting
			note(c, "waiting for %s", reported)
		}
		select {
		case <-time.After(drainPollInterval):
		case <-c.Context().Done():
			return context.Cause(c.Context())
		}
	}
}
