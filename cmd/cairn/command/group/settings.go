package group

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
)

func groupAlter() *cobra.Command {
	c := &cobra.Command{
		Use: "alter GROUP", Short: "Change the settings of a share group, or of a group that uses the consumer protocol (KIP-848)", Args: cobra.ExactArgs(1),
		Example: "  cairn group alter readers --config consumer.session.timeout.ms=60s\n  cairn group alter workers --config share.auto.offset.reset=earliest",
	}
	flags := kafkaops.AddSettingFlags(c, "group")
	c.PreRunE = flags.Parse
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, args []string) error {
		if err := kafkaops.AlterSettings(c.Context(), client, kmsg.ConfigResourceTypeGroupConfig, args[0], flags.Changes); err != nil {
			return fmt.Errorf("change settings of group %s: %w", args[0], err)
		}
		cli.Changed(c, "Changed %s of group %s", cli.Count(len(flags.Changes), "setting"), args[0])
		return cli.NewPrinter(c).Result("", map[string]any{"group": args[0], "altered": true})
	})
	return c
}

func groupSettings() *cobra.Command {
	return &cobra.Command{
		Use: "settings GROUP", Short: "Show the settings of a group", Args: cobra.ExactArgs(1),
		Example: "  cairn group settings readers",
		RunE: kafkaops.Run(func(c *cobra.Command, client *kgo.Client, args []string) error {
			list, err := kafkaops.DescribeSettings(c.Context(), client, kmsg.ConfigResourceTypeGroupConfig, args[0])
			if err != nil {
				return fmt.Errorf("describe settings of group %s: %w", args[0], err)
			}
			var rows [][]any
			for _, s := range list {
				if !strings.HasPrefix(s.Name, "streams.") { // cairn has no streams groups
					rows = append(rows, []any{s.Name, kafkaops.SettingValue(s), s.Source.String()})
				}
			}
			return cli.NewPrinter(c).Table([]string{"SETTING", "VALUE", "SOURCE"}, rows)
		}),
	}
}
