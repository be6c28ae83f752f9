package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/broker/controller"
	"cairn/engine/ensemble"

	"github.com/spf13/cobra"
)

func clusterStatus() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the health of the cluster and of each node; exit code 1 if the cluster has no quorum", Args: cobra.NoArgs,
		Long: "Show the health of the cluster and of each node. The exit code is:\n" +
			"  0  the cluster has a quorum, even if some nodes are down\n" +
			"  1  it has no quorum, the node is not part of it, or the login is refused\n" +
			"  3  no node responds\n\n" +
			"To detect a node that is down, or any other problem, use `cairn doctor`.",
		Example: "  cairn cluster status\n  cairn cluster status --address node-2.lan --user anna --ca ca.pem",
		RunE: clusterRun(func(c *cobra.Command, got ensemble.Cluster, _ []string) error {
			state := clusterState{Cluster: got}
			// Ask for details only if there is a leader; otherwise these requests would time out.
			if got.Leader != 0 {
				var moves controller.RebalanceStatus
				if err := cli.HTTPCallWithin(3*time.Second, c, http.MethodGet, "/rebalance", nil, &moves); err == nil {
					state.Rebalance = &moves
				}
				_ = cli.HTTPCallWithin(5*time.Second, c, http.MethodGet, "/cluster/nodes", nil, &state.Nodes) // the table then has fewer details
			}
			if err := printCluster(cli.NewPrinter(c), state); err != nil {
				return err
			}
			if got.Problem != "" {
				return errors.New(got.Problem)
			} else if got.Leader == 0 {
				return errors.New("the cluster has no leader")
			}
			return nil
		}),
	}
}

// clusterState is what `cairn cluster status` prints: the state of the ensemble and, if available,
// each node's clock, disk and partition counts and the rebalancing status.
type clusterState struct {
	ensemble.Cluster
	Nodes     []api.NodeCondition         `json:"nodes,omitempty"`
	Rebalance *controller.RebalanceStatus `json:"rebalance,omitempty"`
}

func printCluster(out cli.Printer, got clusterState) error {
	if out.JSON {
		return out.Object(got)
	}
	out.Line(summarize(got.Cluster))
	voters, alive := 0, 0
	for _, m := range got.Members {
		if m.State == "leader" || m.State == "follower" {
			voters++
			if m.Alive {
				alive++
			}
		}
	}
	if got.Leader != 0 {
		line := fmt.Sprintf("node %d leads; %d of %s alive; zxid 0x%x, term %d, rules %d", got.Leader, alive, cli.Count(voters, "voter"), got.Zxid, got.Term, got.Rules)
		if len(got.Ensemble) > api.ClusterDigits {
			// the same prefix of the cluster ID as in mDNS announcements
			line += "; cluster " + got.Ensemble[:api.ClusterDigits]
		}
		out.Line(line)
	}
	for i, m := range got.Members {
		if at := slices.IndexFunc(got.Nodes, func(n api.NodeCondition) bool { return n.Server == m.Server }); at >= 0 && m.Client == "" {
			m.Client = got.Nodes[at].ZooKeeper
		}
		got.Members[i].Client = cli.ReachedAt(m.Client, m.Peer)
	}
	for i, n := range got.Nodes {
		if at := slices.IndexFunc(got.Members, func(m ensemble.ClusterMember) bool { return m.Server == n.Server }); at >= 0 {
			got.Nodes[i].Kafka = cli.ReachedAt(n.Kafka, got.Members[at].Peer)
		}
	}
	if err := errors.Join(printMembers(out, got.Cluster), printNodes(out, got.Nodes)); err != nil {
		return err
	}
	return printActs(out, got)
}

// printNodes prints a table of the nodes that responded.
func printNodes(out cli.Printer, nodes []api.NodeCondition) error {
	if len(nodes) == 0 {
		return nil
	}
	sort.Slice(nodes, func(i, j int) bool { return nodes[i].Server < nodes[j].Server })
	var rows [][]any
	for _, n := range nodes {
		clock := fmt.Sprintf("%+.1f s", float64(n.AheadMs)/1000)
		if !n.KeptClock {
			clock += ", unsynchronised"
		}
		rows = append(rows, []any{n.Server, clock, fmt.Sprintf("%d %%", n.DiskUsed), n.Partitions, n.Leads, cmp.Or(n.Kafka, "-")})
	}
	return out.Table([]string{"NODE", "CLOCK", "DISK USED", "PARTITIONS", "LEADS", "KAFKA AT"}, rows)
}

// printActs prints the actions that the cluster is taking or has taken by itself, such as moving
// replicas.
func printActs(out cli.Printer, got clusterState) error {
	acts := slices.Clone(got.Acts)
	if r := got.Rebalance; r != nil {
		if r.Paused || r.Moving+r.Waiting > 0 {
			out.Line(movesLine(*r) + "; see `cairn cluster rebalance status`")
		}
		for _, a := range r.Acts {
			acts = append(acts, ensemble.Act{At: a.At, What: cli.CountIn(a.Count, a.What)})
		}
	}
	if len(acts) == 0 {
		return nil
	}
	sort.SliceStable(acts, func(i, j int) bool { return acts[i].At.Before(acts[j].At) })
	var rows [][]any
	for _, a := range acts {
		rows = append(rows, []any{a.At.Local().Format(time.DateTime), a.What})
	}
	return out.Table([]string{"WHEN", "AUTOMATIC CHANGE"}, rows)
}

// summarize returns the first line of the status, for a reader who does not know raft.
func summarize(c ensemble.Cluster) string {
	var down []string
	total := 0
	for _, m := range c.Members {
		if m.State == "leaving" { // it was removed, so the cluster does not need it
			continue
		}
		if total++; !m.Alive {
			down = append(down, strconv.FormatUint(m.Server, 10))
		}
	}
	switch {
	case c.Problem != "" || c.Leader == 0:
		return "The cluster is not working, as seen from this node. `cairn doctor` says what to do."
	case total == 1:
		return "The cluster's only node is running."
	case len(down) == 0:
		return fmt.Sprintf("The cluster is running on all of its %d nodes.", total)
	}
	which := "node " + down[0] + " is"
	if len(down) > 1 {
		which = "nodes " + strings.Join(down, ", ") + " are"
	}
	return fmt.Sprintf("The cluster is running on %d of its %d nodes: %s down. `cairn doctor` shows what is affected.", total-len(down), total, which)
}
