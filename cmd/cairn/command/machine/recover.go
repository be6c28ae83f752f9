package machine

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
)

const recoveredNext = `The node restarts as the only voter. Then:
1. Switch on every machine that still works. It rejoins by itself.
2. Remove the others with ` + "`cairn cluster remove`" + `. Lower explicit replication factors, or add nodes.
3. Repeat any eviction, password change or secret rotation that this node has missed.
4. Run ` + "`cairn doctor`."

func machineRecover() *cobra.Command {
	c := &cobra.Command{
		Use: "recover", Short: "Rebuild the cluster from this machine after the quorum is permanently lost (last resort)", Args: cobra.NoArgs,
		Long: "Make the machine's node the only voter, as a last resort after the quorum is permanently lost.\n" +
			"Without --i-know-that-data-may-be-lost, the command only shows which machines must be off, and\n" +
			"what may be lost. It refuses while a quorum or a node with a newer log is reachable.",
		Example: "  cairn machine recover --http 192.168.1.10 --secret-file cairn-recovery.toml",
	}
	sure := c.Flags().Bool("i-know-that-data-may-be-lost", false, "confirm that the absent machines are off, and that acknowledged writes may be lost")
	c.RunE = func(c *cobra.Command, _ []string) error {
		var plan api.RecoveryPlan
		if err := networkRoutes.Send(c, http.MethodGet, "/cluster/recovery", nil, &plan); err != nil {
			return err
		}
		if plan.RecoveryRefusal != "" {
			return fmt.Errorf("cannot recover from node %d: %s", plan.Node, plan.RecoveryRefusal)
		}
		if !*sure {
			return cli.Usage("nothing was changed.\n%sTo proceed, add --i-know-that-data-may-be-lost", describeRecovery(plan))
		}
		request := api.RecoveryRequest{Off: []int32{}}
		for _, n := range plan.Absent {
			request.Off = append(request.Off, n.Node)
		}
		if err := networkRoutes.Send(c, http.MethodPost, "/cluster/recovery", request, nil); err != nil {
			return err
		}
		return cli.NewPrinter(c).Result(describeRecovery(plan)+recoveredNext, map[string]any{"ok": true, "plan": plan})
	}
	return c
}

func describeRecovery(plan api.RecoveryPlan) string {
	var text strings.Builder
	if plan.Fence != "" {
		fmt.Fprintf(&text, "Warning: %s.\n", plan.Fence)
	}
	for _, n := range plan.Absent {
		fmt.Fprintf(&text, "Node %d at %s does not respond, and must be off.\n", n.Node, n.Host)
	}
	for _, n := range plan.Rivals {
		fmt.Fprintf(&text, "Node %d at %s keeps running as a separate cluster.\n", n.Node, n.Host)
	}
	return text.String() + "A recovery may lose:\n- " + strings.Join(plan.Losses, "\n- ") + "\n"
}

func machineRejoin() *cobra.Command {
	c := &cobra.Command{
		Use: "rejoin", Short: "Set the machine's data aside, and join the cluster that its peers have formed", Args: cobra.NoArgs,
		Long: "Set the machine's data aside, and join the cluster of its peers. Use this if the machine was\n" +
			"fenced by a recovery, or if its peers have formed another cluster. To continue with the\n" +
			"machine's own data instead, use `cairn machine recover`.",
		Example: "  cairn machine rejoin --discard --http 192.168.1.11 --secret-file cairn-recovery.toml",
	}
	discard := c.Flags().Bool("discard", false, "confirm that data which only this machine has becomes unavailable to clients")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if !*discard {
			return cli.Usage("this command sets aside what only this machine has. To proceed, add --discard")
		}
		if err := networkRoutes.Send(c, http.MethodPost, "/cluster/rejoin", nil, nil); err != nil {
			return err
		}
		return cli.NewPrinter(c).Result("the node restarts, and joins its peers", map[string]any{"ok": true})
	}
	return c
}
