package group

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/kafka/kafkaadmin"
)

func groupAcknowledge() *cobra.Command {
	return &cobra.Command{
		Use: "acknowledge GROUP", Hidden: true, Short: "Clear the findings about a share group's lost records and dead letters", Args: cobra.ExactArgs(1),
		Example: "  cairn group acknowledge workers",
		RunE: kafkaops.Run(func(c *cobra.Command, client *kgo.Client, args []string) error {
			if err := kafkaadmin.AcknowledgeShareLosses(c.Context(), client, args[0]); err != nil {
				return fmt.Errorf("acknowledge the losses of group %s: %w", args[0], kafkaops.Named(err))
			}
			cli.Changed(c, "Acknowledged the losses of group %s", args[0])
			return cli.NewPrinter(c).Result("", map[string]any{"group": args[0], "acknowledged": true})
		}),
	}
}
