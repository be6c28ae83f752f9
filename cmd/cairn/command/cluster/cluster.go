package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/joining"
	"cairn/cmd/cairn/cli/nodeconfig"
	"cairn/cmd/cairn/cli/previous"
	"cairn/configs"
	"cairn/engine/api"
	"cairn/engine/control/cluster"
	"cairn/engine/ensemble"
	"cairn/platform/discovery"

	"github.com/spf13/cobra"
)

// Command returns `cairn cluster`.
func Command() *cobra.Command {
	c := &cobra.Command{Use: "cluster", Short: "Show the state of the cluster, and add or remove nodes"}
	cli.AddHTTP(c)
	cli.Group(c)
	c.AddCommand(clusterStatus(), clusterMembers(), clusterAdd(), clusterRole("promote", "participant", "Promote observers to voters, in a single configuration change"),
		clusterRole("demote", "observer", "Demote voters to observers, which do not count toward the quorum"), clusterRemove(), clusterDrain(), clusterCA(), clusterInvite(), clusterSecret(), clusterEvict(), clusterTransfer(), clusterUpdate(), clusterRebalance(), clusterRecover(), clusterRejoin(),
		clusterTime(), clusterSetTime(), clusterConfirmTime(), clusterEncryption())
	return c
}

// StatusCommand returns `cairn status`.
func StatusCommand() *cobra.Command {
	c := clusterStatus()
	c.Example = strings.ReplaceAll(c.Example, "cluster status", "status")
	cli.AddHTTP(c)
	return cli.Shortcut(c, "cairn cluster status")
}

// clusterGet fetches the state of the ensemble from a node.
func clusterGet(c *cobra.Command) (ensemble.Cluster, error) {
	var got ensemble.Cluster
	err := cli.HTTPCall(c, http.MethodGet, "/cluster", nil, &got)
	return got, err
}

// reconfigure changes the members of the ensemble. The last argument confirms the change.
func reconfigure(c *cobra.Command, q api.ClusterReconfiguration, done string) error {
	err := cli.CallAPI(c, http.MethodPost, "/cluster/reconfiguration", q, nil)
	if previous.LacksRoute(err) {
		err = previous.Reconfigure(c, q)
	}
	if err != nil {
		return err
	}
	cli.Changed(c, "%s", done)
	return cli.NewPrinter(c).Result("", map[string]any{"joining": q.Joining, "leaving": q.Leaving})
}

// clusterRun returns a command body that fetches the state of the ensemble and passes it to f.
func clusterRun(f func(c *cobra.Command, got ensemble.Cluster, args []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		got, err := clusterGet(c)
		if err != nil {
			return err
		}
		return f(c, got, args)
	}
}

func clusterMembers() *cobra.Command {
	return &cobra.Command{
		Use: "members", Short: "List the nodes of the cluster", Args: cobra.NoArgs,
		Example: "  cairn cluster members",
		RunE: clusterRun(func(c *cobra.Command, got ensemble.Cluster, _ []string) error {
			out := cli.NewPrinter(c)
			if out.JSON {
				for _, m := range got.Members {
					if err := out.Object(m); err != nil {
						return err
					}
				}
				return nil
			}
			return printMembers(out, got)
		}),
	}
}

func printMembers(out cli.Printer, got ensemble.Cluster) error {
	if len(got.Members) == 0 {
		return nil // the cluster is not bootstrapped yet, and got.Problem says why
	}
	var rows [][]any
	for _, m := range got.Members {
		behind, alive := "-", "no"
		if m.Behind >= 0 {
			behind = strconv.FormatInt(m.Behind, 10)
		}
		if m.Alive {
			alive = "yes"
		}
		role := roleName(m.Role)
		if m.Witness {
			role = "witness"
		}
		rows = append(rows, []any{m.Server, role, m.State, alive, behind, cmp.Or(m.Build, "-"), cmp.Or(m.Peer, "-"), cmp.Or(m.Client, "-")})
	}
	return out.Table([]string{"NODE", "ROLE", "STATE", "ALIVE", "BEHIND", "BUILD", "PEERS AT", "ZOOKEEPER AT"}, rows)
}

func clusterAdd() *cobra.Command {
	return &cobra.Command{
		Use: "add SERVER-LINE…", Short: "Add running nodes to the cluster, given their zoo.cfg lines server.N=host:port:port[:role][;client port]", Args: cobra.MinimumNArgs(1),
		Example: "  cairn cluster add 'server.4=node-4.lan:2888:3888:observer;2181'",
		RunE: func(c *cobra.Command, args []string) error {
			return reconfigure(c, api.ClusterReconfiguration{Joining: strings.Join(args, ",")}, "Added "+strings.Join(args, ", "))
		},
	}
}

// roleName returns the manual's word for a role. The JSON output has ZooKeeper's word.
func roleName(role string) string {
	if role == "participant" {
		return "voter"
	}
	return role
}

// nodeList names nodes in a sentence.
func nodeList(ids []string) string {
	if len(ids) == 1 {
		return "node " + ids[0]
	}
	return "nodes " + strings.Join(ids, ", ")
}

// lineOf returns the server.N configuration line of a server, with its role changed to the given
// role. It fails on a standalone node, which has no such line.
func lineOf(c ensemble.Cluster, server, role string) (string, error) {
	if len(c.Members) == 1 && c.Members[0].Line == "" {
		return "", ensemble.ErrAlone
	}
	return c.Line(server, role)
}

// clusterRole returns a command that changes the role of servers in a single reconfiguration.
func clusterRole(name, role, short string) *cobra.Command {
	return &cobra.Command{
		Use: name + " NODE…", Short: short, Args: cobra.MinimumNArgs(1), Example: "  cairn cluster " + name + " 4 5",
		RunE: clusterRun(func(c *cobra.Command, got ensemble.Cluster, args []string) error {
			var lines []string
			for _, arg := range args {
				line, err := lineOf(got, arg, role)
				if err != nil {
					return err
				}
				lines = append(lines, line)
			}
			return reconfigure(c, api.ClusterReconfiguration{Joining: strings.Join(lines, ","), Version: new(api.Int64(got.Version))}, "Gave "+nodeList(args)+" the role "+roleName(role))
		}),
	}
}

func clusterRemove() *cobra.Command {
	return &cobra.Command{
		Use: "remove NODE…", Short: "Permanently remove stopped nodes from the cluster", Args: cobra.MinimumNArgs(1), Example: "  cairn cluster remove 4",
		Long: "Remove nodes from the cluster permanently. Stop them first, then run this command against one\n" +
			"of the remaining nodes. A majority of the voters must be running.",
		RunE: clusterRun(func(c *cobra.Command, got ensemble.Cluster, args []string) error {
			for _, arg := range args {
				if _, err := lineOf(got, arg, ""); err != nil {
					return err
				}
			}
			return reconfigure(c, api.ClusterReconfiguration{Leaving: strings.Join(args, ","), Version: new(api.Int64(got.Version))}, "Removed "+nodeList(args))
		}),
	}
}

func clusterTransfer() *cobra.Command {
	return &cobra.Command{
		Use: "transfer NODE", Short: "Make another voter the raft leader", Args: cobra.ExactArgs(1), Example: "  cairn cluster transfer 2",
		RunE: func(c *cobra.Command, args []string) error {
			server, err := strconv.ParseUint(args[0], 10, 31)
			if err != nil {
				return cli.Usage("%q is not a node number", args[0])
			}
			requestedTerm := uint64(math.MaxUint64) // the term of the last request; a leader that fails drops it
			for deadline := time.Now().Add(5 * time.Second); ; {
				got, err := clusterGet(c)
				if requestedTerm == math.MaxUint64 || (err == nil && got.Term != requestedTerm && got.Leader != 0 && got.Leader != server) {
					if err := cli.CallAPI(c, http.MethodPut, "/cluster/leader", api.ClusterLeader{Node: int32(server)}, nil); err != nil {
						return err
					}
					requestedTerm = got.Term
				}
				if err == nil && got.Leader == server {
					return cli.NewPrinter(c).Result(fmt.Sprintf("node %d leads", server), map[string]any{"leader": server})
				}
				if time.Now().After(deadline) {
					return fmt.Errorf("the leader is node %d, not node %d: %w", got.Leader, server, errors.Join(err, errors.New("the requested node may be offline or lagging")))
				}
				time.Sleep(20 * time.Millisecond)
			}
		},
	}
}

// recoverWarning explains the risks and the procedure of a recovery.
const recoverWarning = `Make one node the only voter of its cluster, using the data on its own disk. This is a last resort
for when a majority of the voters is permanently lost. Acknowledged writes that this disk does not
have are lost. Other voters that still run are fenced only once they reach this node, so until then
clients can see two clusters. For a running node, use the console or cairn machine recover.

1. Stop every node. Choose the node with the newest data (the highest zxid).
2. Run this command on that node, then start the node.
3. Start the other nodes one at a time. Each node archives its old log and rejoins.

To proceed, add --i-know-that-data-may-be-lost.`

// recoveredNext tells the user what to do after a recovery.
const recoveredNext = "Start this node. Of the other nodes (%s), start those that have survived, one at a time: each archives its old log and rejoins. " +
	"Keep the failed ones off, and remove them with `cairn cluster remove`."

func clusterRecover() *cobra.Command {
	c := &cobra.Command{
		Use: "recover", Short: "Rebuild the cluster from one stopped node after the quorum is permanently lost (last resort)", Args: cobra.NoArgs,
		Long:    recoverWarning,
		Example: "  cairn cluster recover --data /var/lib/cairn --i-know-that-data-may-be-lost",
	}
	data := c.Flags().String("data", configs.Defaults().Data, "the node's data directory")
	sure := c.Flags().Bool("i-know-that-data-may-be-lost", false, "confirm that acknowledged writes may be lost")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if !*sure {
			return cli.Usage("%s", recoverWarning)
		}
		return recoverNode(cli.NewPrinter(c), *data, recoveredNext)
	}
	return c
}

// recoverNode makes a stopped node the only voter of its ensemble and prints the result. The last
// argument is a format string that tells the user what to do afterwards, with %s for the IDs of
// the other nodes.
func recoverNode(out cli.Printer, data, next string) error {
	got, err := nodeconfig.Recover(data)
	if err != nil {
		return err
	}
	return printRecovery(out, got, next)
}

func printRecovery(out cli.Printer, got ensemble.Recovery, next string) error {
	if out.JSON {
		return out.Object(got)
	}
	out.Line(fmt.Sprintf("Node %d is now the only voter, with %s at zxid 0x%x.", got.NodeID, cli.Count(got.Nodes, "znode"), got.Zxid))
	if got.Entries > 0 {
		out.Line(fmt.Sprintf("Kept %s from its raft log that may never have been acknowledged.", cli.Count(got.Entries, "proposal")))
	}
	if len(got.ServersAway) > 0 {
		var ids []string
		for _, id := range slices.Sorted(slices.Values(got.ServersAway)) {
			ids = append(ids, strconv.FormatUint(id, 10))
		}
		out.Line(fmt.Sprintf(next, strings.Join(ids, ", ")))
	}
	return nil
}

func clusterCA() *cobra.Command {
	c := &cobra.Command{
		Use: "ca", Short: "Print the CA certificate that TLS clients use to verify the nodes", Args: cobra.NoArgs,
		Example: "  cairn cluster ca > ca.pem\n  cairn cluster ca --secret-file cairn.toml > ca.pem",
	}
	secret := c.Flags().String("secret-file", "", "file that contains the cluster's join secret (see cairn cluster invite); needed to fetch the CA certificate securely from another machine")
	node := c.Flags().String("node", "", "address of the node to contact when --secret-file is used: the host:port on which that node listens for other nodes (default: discover a node on the LAN)")
	c.RunE = func(c *cobra.Command, _ []string) error {
		text, err := authorityOf(c, *secret, *node)
		if err != nil {
			return err
		}
		if out := cli.NewPrinter(c); out.JSON {
			return out.Object(map[string]any{"pem": text})
		}
		_, err = c.OutOrStdout().Write(text)
		return err
	}
	return c
}

func authorityOf(c *cobra.Command, secret, at string) ([]byte, error) {
	if secret != "" {
		s, address, err := joining.BySecret(c.Context(), secret, at)
		if err != nil {
			return nil, err
		}
		text, err := cluster.FetchCA(c.Context(), new(discovery.Network).DialContext, address, s)
		return []byte(text), err
	}
	if _, given := cli.AddressGiven(c, "http"); at != "" && !given {
		return nil, joining.ErrNodeWithoutSecret
	}
	node, err := cli.HTTPClientOf(c)
	if err != nil {
		return nil, err
	}
	if host, _, err := net.SplitHostPort(node.At); err == nil && !cli.IsLoopback(host) && node.Client == cli.Web {
		return nil, cli.Usage("use --secret-file, or run this command on a node's machine: an attacker could replace the certificate in transit from %s", node.At)
	}
	return node.Call(c.Context(), http.MethodGet, "/ca.pem", nil)
}
