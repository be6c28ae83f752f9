package cluster

import (
	"fmt"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/nodeconfig"
	"cairn/configs"
)

const rejoinHelp = `Keep or discard the data of a node that belongs to a different cluster than its peers.

Such a node refuses to serve clients, and leaves its data unchanged. This happens when most disks
of a cluster were replaced and the remaining nodes started late, or when a node was given the
address of another cluster. Stop the node, and choose what to do with its data:

- With --discard, the node joins its peers and copies their data. Its own data is archived: the
  znodes in ensemble/aside, and the partitions in directories that end in -stray.
- With --keep, the node continues alone with its own data, as after cairn cluster recover. Its
  peers keep running separately. To make a peer join this node, stop the peer, run this command
  with --discard on it, and start it. Kafka partitions stay without a leader if this node may lack
  records that its peers had; cairn doctor explains how to recover them.`

// keptNext tells the user what to do after --keep. The other nodes have their own data and never
// discard it automatically.
const keptNext = "Start this node. The other nodes (%s) keep running separately: stop each in turn, run `cairn cluster rejoin --discard` on it, and start it."

func clusterRejoin() *cobra.Command {
	c := &cobra.Command{
		Use: "rejoin", Short: "Keep or discard the data of a stopped node whose cluster ID differs from that of its peers", Args: cobra.NoArgs,
		Long:    rejoinHelp,
		Example: "  cairn cluster rejoin --data /var/lib/cairn --discard",
	}
	data := c.Flags().String("data", configs.Defaults().Data, "the node's data directory")
	discard := c.Flags().Bool("discard", false, "archive this node's data and join the other nodes")
	keep := c.Flags().Bool("keep", false, "keep this node's data and run the node as a cluster of its own")
	c.RunE = func(c *cobra.Command, _ []string) error {
		switch out := cli.NewPrinter(c); {
		case *discard == *keep:
			return cli.Usage("specify either --keep or --discard\n\n%s", rejoinHelp)
		case *keep:
			return recoverNode(out, *data, keptNext)
		default:
			if err := nodeconfig.Discard(*data); err != nil {
				return err
			}
			if out.JSON {
				return out.Object(map[string]bool{"discarded": true})
			}
			out.Line(fmt.Sprintf("Start the node. It will archive the data in %s and join the other nodes.", *data))
			return nil
		}
	}
	return c
}
