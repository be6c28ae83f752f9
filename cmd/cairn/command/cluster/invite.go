package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/joining"
	"cairn/cmd/cairn/cli/nodeconfig"
	"cairn/cmd/cairn/cli/previous"
	"cairn/configs"
	"cairn/engine/api"
	"cairn/engine/base/backoff"
	"cairn/engine/control/cluster"
	"cairn/platform/identity"
	"cairn/platform/terminal"
)

// restartTimeout is how long a node may take to restart as a member of a cluster.
const restartTimeout = time.Minute

func clusterInvite() *cobra.Command {
	c := &cobra.Command{
		Use: "invite", Short: "Allow other machines to join the cluster, and print the secret that they need to join", Args: cobra.NoArgs,
		Long: "Allow other machines to join, and print the join secret. Run this on a node of the cluster, or\n" +
			"on a standalone node, which keeps its topics and znodes. From then on, all traffic between nodes\n" +
			"uses TLS. Any machine that has the secret can join; `cairn cluster secret rotate` replaces the\n" +
			"secret.\n\n" +
			"Unlike in other commands, --address does not select the node to connect to; use --http for that.",
		Example: "  cairn cluster invite",
	}
	own := c.Flags().String("address", "", "host:port at which other nodes reach this machine; the default is this machine's LAN address with port "+joining.LinkPort)
	c.RunE = func(c *cobra.Command, _ []string) error {
		address, err := joining.OwnAddress(*own)
		if err != nil {
			return err
		}
		got, err := invite(c, address)
		if err != nil {
			return err
		}
		noteMembers(c)
		noteLocalClients(c)
		out := cli.NewPrinter(c)
		if out.JSON {
			return out.Object(got)
		}
		out.Line("On each machine that should join, run")
		out.Line("  cairn join " + got.Address)
		out.Line("and enter this secret:")
		out.Line("  " + got.Secret)
		return nil
	}
	return c
}

// noteMembers tells the owner of an existing cluster that the invitation is only for new machines.
func noteMembers(c *cobra.Command) {
	if got, err := clusterGet(c); err == nil && len(got.Members) > 1 {
		cli.Note(c, "the cluster's %d nodes need not join again, and use TLS between them from now on; the steps below are only for new machines", len(got.Members))
	}
}

// invite asks the node for the join secret and the address that other machines should join. A
// standalone node must first restart as a cluster member, so the request is retried until the node
// is back.
func invite(c *cobra.Command, address string) (api.ClusterInvitation, error) {
	restarting := false
	for until := time.Now().Add(restartTimeout); ; time.Sleep(100 * time.Millisecond) {
		var got api.ClusterInvitation
		err := cli.CallAPI(c, http.MethodPost, "/cluster/invitation", api.ClusterInviting{Address: address}, &got)
		restarting = restarting || got.Restarting
		if !got.Restarting && (err == nil || !restarting || time.Now().After(until)) {
			return got, err
		}
	}
}

func clusterSecret() *cobra.Command {
	c := &cobra.Command{
		Use: "secret", Short: "Print the join secret", Args: cobra.NoArgs,
		Example: "  cairn cluster secret > secret.txt",
		RunE:    showSecret,
	}
	c.AddCommand(&cobra.Command{
		Use: "rotate", Short: "Replace the secret that new nodes need to join the cluster; existing nodes are not affected", Args: cobra.NoArgs,
		Example: "  cairn cluster secret rotate",
		RunE:    rotateSecret,
	}, &cobra.Command{
		Use: "new", Short: "Generate the secret that nodes need to join a new cluster, without contacting a node", Args: cobra.NoArgs,
		Long: "Generate a join secret for a new cluster. Save it in a file on each machine, set `secret-file`\n" +
			"to that file, and set `expect` to the initial number of machines.",
		Example: "  cairn cluster secret new > secret.txt",
		RunE: func(c *cobra.Command, _ []string) error {
			s, err := identity.NewSecret(rand.Reader)
			if err != nil {
				return err
			}
			return printSecret(cli.NewPrinter(c), api.JoinSecret{Secret: s.Text()})
		},
	})
	return c
}

func fetchSecret(c *cobra.Command) (api.JoinSecret, error) {
	var secret api.JoinSecret
	err := cli.CallAPI(c, http.MethodGet, "/cluster/secret", nil, &secret)
	if previous.LacksRoute(err) {
		return previous.JoinSecret(c)
	}
	return secret, err
}

func showSecret(c *cobra.Command, _ []string) error {
	secret, err := fetchSecret(c)
	if err != nil {
		return err
	}
	if secret.Standalone {
		cli.Note(c, "this node is standalone: run `cairn cluster invite` before other machines join with this secret")
	}
	return printSecret(cli.NewPrinter(c), secret)
}

func rotateSecret(c *cobra.Command, _ []string) error {
	var secret api.JoinSecret
	if err := cli.CallAPI(c, http.MethodPost, "/cluster/secret/rotation", nil, &secret); err != nil {
		return err
	}
	current, err := fetchSecret(c) // the response of release 6 omits the unstarted nodes
	if err != nil {
		return fmt.Errorf("the join secret was replaced, but the nodes that have never started are unknown: %w", err)
	}
	secret.Unstarted = current.Unstarted
	if len(secret.Unstarted) > 0 {
		_, _ = fmt.Fprintf(c.ErrOrStderr(), "These nodes have joined but never started, and can still enter the cluster without the new secret: %s.\n"+
			"If you did not add them, run `cairn cluster evict %d`, which revokes all of them.\n", nodeIDs(secret.Unstarted), secret.Unstarted[0])
	}
	return printSecret(cli.NewPrinter(c), secret)
}

func printSecret(out cli.Printer, got api.JoinSecret) error {
	out.Line(got.Secret)
	return cli.PrintJSON(out, got)
}

// JoinCommand returns `cairn join`.
func JoinCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "join [HOST[:PORT]]", Short: "Join this machine to an existing cluster", Args: cobra.MaximumNArgs(1),
		Long: "Join the node on this machine to a cluster. HOST is the address that `cairn cluster invite`\n" +
			"printed. Without HOST, the cluster is discovered on the LAN. The command prompts for the join\n" +
			"secret, or reads it from standard input or --secret-file. A node that already has topics or\n" +
			"znodes cannot join, because it would lose them.",
		Example: "  cairn join\n  cairn join 192.168.1.10\n  cairn join node-1.lan --secret-file secret.txt --data /var/lib/cairn",
	}
	cli.AddHTTP(c)
	cli.WithoutAddress(c)
	file := c.Flags().String("secret-file", "", "file that contains the join secret, which cairn cluster invite prints")
	data := c.Flags().String("data", "", "data directory of the node, if the node is stopped; the node then joins the cluster at its next start")
	port := c.Flags().Int("port", 9601, "port on which this machine listens for other nodes")
	c.RunE = func(c *cobra.Command, args []string) error {
		address := ""
		if len(args) > 0 {
			list, _, err := configs.Addresses(args[0], joining.LinkPort)
			if err != nil || len(list) != 1 {
				return cli.Usage("%s: want host:port", args[0])
			}
			address = list[0]
		}
		if *data == "" {
			if got, err := clusterGet(c); err != nil {
				return err
			} else if len(got.Members) > 1 {
				return errors.New("this node already belongs to a cluster")
			}
		}
		text, err := readSecret(c, *file)
		if err == nil && address == "" {
			address, err = joining.FindCluster(c.Context(), text, "cairn join 192.168.1.10")
		}
		if err != nil {
			return err
		}
		if *data != "" {
			q := cluster.Joining{Address: address, Port: *port, Secret: text}
			if err := nodeconfig.Enter(c.Context(), *data, q); err != nil {
				return err
			}
			return cli.NewPrinter(c).Result("This machine has joined the cluster. Start the node with the data directory "+*data+".",
				map[string]any{"joined": true, "data": *data})
		}
		q := api.ClusterJoining{Address: address, Port: int32(*port), Secret: text}
		if err := cli.CallAPI(c, http.MethodPost, "/cluster/join", q, nil); err != nil {
			return err
		}
		return awaitMembership(c)
	}
	return c
}

// readSecret reads the join secret from a file or standard input, and validates it before any node
// is contacted.
func readSecret(c *cobra.Command, file string) (string, error) {
	if file != "" {
		s, err := joining.SecretIn(file)
		if err != nil {
			return "", err
		}
		return s.Text(), nil
	}
	in := c.InOrStdin()
	if terminal.Is(in) {
		text, err := cli.ReadPassword(c, "Secret: ")
		if err != nil {
			return "", err
		}
		in = strings.NewReader(text)
	}
	text, err := io.ReadAll(io.LimitReader(in, cli.SecretMax))
	if err != nil {
		return "", err
	}
	s, err := joining.ParseSecret(string(text))
	return s.Text(), err
}

// awaitMembership waits until the node has restarted as a member of a cluster that has a leader.
func awaitMembership(c *cobra.Command) error {
	ctx, cancel := context.WithTimeout(c.Context(), restartTimeout)
	defer cancel()
	for {
		got, err := clusterGet(c)
		if err == nil && len(got.Members) > 1 && got.Leader != 0 {
			var names []string
			var servers []map[string]any
			for _, m := range got.Members {
				if m.State == "leaving" {
					continue
				}
				names = append(names, fmt.Sprintf("%d (%s)", m.Server, m.Peer))
				servers = append(servers, map[string]any{"server": m.Server, "peer": m.Peer})
			}
			noteLocalClients(c)
			return cli.NewPrinter(c).Result("This machine has joined the cluster of nodes "+strings.Join(names, ", ")+".",
				map[string]any{"joined": true, "servers": servers})
		}
		if !backoff.Sleep(ctx, 200*time.Millisecond) {
			if err == nil && len(got.Members) == 1 {
				return errors.New("a client wrote to this node while it was joining: the node keeps its data and remains standalone")
			}
			return fmt.Errorf("the node was admitted to the cluster but has not connected yet; run `cairn doctor`: %w", errors.Join(err, ctx.Err()))
		}
	}
}
