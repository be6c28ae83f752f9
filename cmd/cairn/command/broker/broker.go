package broker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/kafka/settings"
)

// Command returns `cairn broker`.
func Command() *cobra.Command {
	c := &cobra.Command{Use: "broker", Short: "List the Kafka brokers, and show and change their settings"}
	cli.AddBootstrap(c)
	cli.Group(c)
	c.AddCommand(cli.Repeatable(brokerList()), cli.Repeatable(brokerDescribe()), kafkaops.AcceptAssignments(cli.AddYes(brokerAlter())))
	return c
}

func brokerList() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the brokers that are online", Args: cobra.NoArgs,
		Example: "  cairn broker list",
		RunE: kafkaops.Run(func(c *cobra.Command, client *kgo.Client, _ []string) error {
			brokers, err := kadm.NewClient(client).ListBrokers(c.Context())
			if err != nil {
				return fmt.Errorf("list brokers: %w", err)
			}
			var rows [][]any
			for _, b := range brokers {
				rows = append(rows, []any{b.NodeID, b.Host, b.Port, rackOf(b)})
			}
			return cli.NewPrinter(c).Table([]string{"BROKER", "HOST", "PORT", "RACK"}, rows)
		}),
	}
}

func rackOf(b kadm.BrokerDetail) string {
	if b.Rack == nil {
		return ""
	}
	return *b.Rack
}

func brokerDescribe() *cobra.Command {
	c := &cobra.Command{
		Use: "describe [ID]", Short: "Show the settings of a broker, by default of the one with the lowest ID", Args: cobra.MaximumNArgs(1),
		Example: "  cairn broker describe\n  cairn broker describe 2 --all",
	}
	all := c.Flags().Bool("all", false, "show all settings, including defaults")
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, args []string) error {
		id, err := kafkaops.OnlineBroker(c.Context(), client, args)
		if err != nil {
			return err
		}
		list, err := kafkaops.DescribeSettings(c.Context(), client, kmsg.ConfigResourceTypeBroker, id)
		if err != nil {
			return fmt.Errorf("describe broker %s: %w", id, err)
		}
		var rows [][]any
		for _, s := range list {
			if s.Source == kmsg.ConfigSourceDefaultConfig && !*all {
				continue
			}
			rows = append(rows, []any{s.Name, kafkaops.SettingValue(s), s.Source.String(), !s.ReadOnly})
		}
		number, _ := strconv.Atoi(id) // OnlineBroker has formatted it
		out := cli.NewPrinter(c).About("broker", number)
		out.Line("Broker " + id)
		return out.Table([]string{"SETTING", "VALUE", "SOURCE", "DYNAMIC"}, rows)
	})
	return c
}

func brokerAlter() *cobra.Command {
	c := &cobra.Command{
		Use: "alter [ID]", Short: "Change dynamic settings of all brokers, or of one broker", Args: cobra.MaximumNArgs(1),
		Long: "Change dynamic broker settings without a restart. Without ID, the change applies to the whole\n" +
			"cluster. A broker's own value takes precedence over the cluster-wide value, which takes\n" +
			"precedence over the configuration file.",
		Example: "  cairn broker alter --config log.segment.bytes=100MiB\n  cairn broker alter 2 --unset log.retention.ms",
	}
	flags := kafkaops.AddSettingFlags(c, "broker")
	c.PreRunE = flags.Parse
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, args []string) (err error) {
		id, what := "", "all brokers"
		if len(args) > 0 {
			if id, err = kafkaops.OnlineBroker(c.Context(), client, args); err != nil {
				return err
			}
			what = "broker " + id
		}
		if err = kafkaops.ConfirmSettings(c, client, kmsg.ConfigResourceTypeBroker, id, flags.Changes); err == nil {
			err = kafkaops.AlterSettings(c.Context(), client, kmsg.ConfigResourceTypeBroker, id, flags.Changes)
		}
		if err != nil {
			return fmt.Errorf("change settings of %s: %w", what, err)
		}
		for _, name := range slices.Sorted(maps.Keys(flags.Changes)) {
			switch d, known := settings.BrokerDefinition(name); {
			case flags.Changes[name] == nil:
			case !known && !strings.HasPrefix(name, "listener.name."): // brokers store unknown names, as in Kafka
				cli.Note(c, "cairn has no setting %s; check the name with `cairn broker describe --all`", name)
			case known && d.Effect == settings.NoEffect:
				cli.Note(c, "cairn accepts the setting %s, but ignores it", name)
			}
		}
		return cli.NewPrinter(c).Result(fmt.Sprintf("Changed %s of %s.", cli.Count(len(flags.Changes), "setting"), what), map[string]any{"broker": cmp.Or(id, "all"), "altered": true})
	})
	return c
}
