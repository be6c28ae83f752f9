package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/internal/cli"
	"cairn/engine/broker/settings"
)

func brokerCommand() *cobra.Command {
	c := &cobra.Command{Use: "broker", Short: "List the Kafka brokers, and show and change their settings"}
	cli.AddBootstrap(c)
	cli.Group(c)
	c.AddCommand(brokerList(), brokerDescribe(), brokerAlter())
	return c
}

// kafkaRun returns a command body that connects to Kafka and calls f.
func kafkaRun(f func(c *cobra.Command, client *kgo.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		client, err := cli.Kafka(c, kgo.MetadataMinAge(retryPause))
		if err != nil {
			return err
		}
		defer client.Close()
		return f(c, client, args)
	}
}

func brokerList() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the brokers that are online", Args: cobra.NoArgs,
		RunE: kafkaRun(func(c *cobra.Command, client *kgo.Client, _ []string) error {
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

// onlineBroker returns the ID of the broker that args names, or of the first broker without args.
func onlineBroker(ctx context.Context, client *kgo.Client, args []string) (string, error) {
	brokers, err := kadm.NewClient(client).ListBrokers(ctx)
	if err != nil {
		return "", fmt.Errorf("list brokers: %w", err)
	}
	for _, id := range brokers.NodeIDs() {
		if text := strconv.Itoa(int(id)); len(args) == 0 || args[0] == text {
			return text, nil
		}
	}
	if len(args) == 0 {
		return "", errors.New("no broker is online")
	}
	return "", fmt.Errorf("no online broker has the ID %q; the online brokers are %v", args[0], brokers.NodeIDs())
}

func brokerDescribe() *cobra.Command {
	c := &cobra.Command{
		Use: "describe [ID]", Short: "Show the settings of a broker, by default of the one with the lowest ID", Args: cobra.MaximumNArgs(1),
	}
	all := c.Flags().Bool("all", false, "show all settings, including defaults")
	c.RunE = kafkaRun(func(c *cobra.Command, client *kgo.Client, args []string) error {
		id, err := onlineBroker(c.Context(), client, args)
		if err != nil {
			return err
		}
		list, err := describeSettings(c.Context(), client, kmsg.ConfigResourceTypeBroker, id)
		if err != nil {
			return fmt.Errorf("describe broker %s: %w", id, err)
		}
		var rows [][]any
		for _, s := range list {
			if s.Source == kmsg.ConfigSourceDefaultConfig && !*all {
				continue
			}
			rows = append(rows, []any{s.Name, settingValue(s), s.Source.String(), !s.ReadOnly})
		}
		out := cli.NewPrinter(c)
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
	flags := addSettingFlags(c, "broker")
	c.PreRunE = flags.parse
	c.RunE = kafkaRun(func(c *cobra.Command, client *kgo.Client, args []string) (err error) {
		id, what := "", "all brokers"
		if len(args) > 0 {
			if id, err = onlineBroker(c.Context(), client, args); err != nil {
				return err
			}
			what = "broker " + id
		}
		if err := alterSettings(c.Context(), client, kmsg.ConfigResourceTypeBroker, id, flags.changes); err != nil {
			return fmt.Errorf("change settings of %s: %w", what, err)
		}
		for _, name := range slices.Sorted(maps.Keys(flags.changes)) {
			if d, ok := settings.BrokerDefinition(name); ok && d.Effect == settings.NoEffect && flags.changes[name] != nil {
				cli.Note(c, "cairn accepts the setting %s, but ignores it", name)
			}
		}
		return cli.NewPrinter(c).Result(fmt.Sprintf("Changed %s of %s.", cli.Count(len(flags.changes), "setting"), what), map[string]any{"broker": cmp.Or(id, "all"), "altered": true})
	})
	return c
}

func groupAlter() *cobra.Command {
	c := &cobra.Command{
		Use: "alter GROUP", Short: "Change the settings of a group that uses the consumer protocol (KIP-848)", Args: cobra.ExactArgs(1),
		Example: "  cairn group alter readers --config consumer.session.timeout.ms=60s",
	}
	flags := addSettingFlags(c, "group")
	c.PreRunE = flags.parse
	c.RunE = kafkaRun(func(c *cobra.Command, client *kgo.Client, args []string) error {
		if err := alterSettings(c.Context(), client, kmsg.ConfigResourceTypeGroupConfig, args[0], flags.changes); err != nil {
			return fmt.Errorf("change settings of group %s: %w", args[0], err)
		}
		return cli.NewPrinter(c).Result("", map[string]any{"group": args[0], "altered": true})
	})
	return c
}

func groupSettings() *cobra.Command {
	return &cobra.Command{
		Use: "settings GROUP", Short: "Show the settings of a consumer group", Args: cobra.ExactArgs(1),
		RunE: kafkaRun(func(c *cobra.Command, client *kgo.Client, args []string) error {
			list, err := describeSettings(c.Context(), client, kmsg.ConfigResourceTypeGroupConfig, args[0])
			if err != nil {
				return fmt.Errorf("describe settings of group %s: %w", args[0], err)
			}
			var rows [][]any
			for _, s := range list {
				if strings.HasPrefix(s.Name, "consumer.") { // the others are for share groups and streams groups
					rows = append(rows, []any{s.Name, settingValue(s), s.Source.String()})
				}
			}
			return cli.NewPrinter(c).Table([]string{"SETTING", "VALUE", "SOURCE"}, rows)
		}),
	}
}

// settingFlags are the flags --config and --unset.
type settingFlags struct {
	set, unset *[]string
	changes    map[string]*string // nil resets a setting
}

func addSettingFlags(c *cobra.Command, of string) *settingFlags {
	return &settingFlags{
		set:   c.Flags().StringArray("config", nil, of+" setting as name=value (repeatable)"),
		unset: c.Flags().StringArray("unset", nil, of+" setting to reset to its default (repeatable)"),
	}
}

func (f *settingFlags) parse(*cobra.Command, []string) (err error) {
	if f.changes, err = assignments(*f.set); err != nil {
		return err
	}
	for _, name := range *f.unset {
		if f.changes[name] != nil {
			return cli.Usage("%s is in both --config and --unset", name)
		}
		f.changes[name] = nil
	}
	if len(f.changes) == 0 {
		return cli.Usage("nothing to change: use --config or --unset")
	}
	return nil
}

type describedSetting = kmsg.DescribeConfigsResponseResourceConfig

// describeSettings returns the settings of one resource, sorted by name.
func describeSettings(ctx context.Context, client *kgo.Client, kind kmsg.ConfigResourceType, name string) (list []describedSetting, _ error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	for _, r := range response.Resources {
		if err := responseError(r.ErrorCode, r.ErrorMessage); err != nil {
			return nil, err
		}
		list = append(list, r.Configs...)
	}
	slices.SortFunc(list, func(a, b describedSetting) int { return cmp.Compare(a.Name, b.Name) })
	return list, nil
}

func settingValue(s describedSetting) string {
	switch {
	case s.IsSensitive:
		return "(hidden)"
	case s.Value == nil:
		return ""
	}
	return *s.Value
}

// alterSettings changes settings of one resource atomically. A nil value resets a setting.
func alterSettings(ctx context.Context, client *kgo.Client, kind kmsg.ConfigResourceType, name string, changes map[string]*string) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, setting := range slices.Sorted(maps.Keys(changes)) {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: setting, Value: changes[setting]}
		if change.Value == nil {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, change)
	}
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = append(request.Resources, resource)
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, r := range response.Resources {
		err = errors.Join(err, responseError(r.ErrorCode, r.ErrorMessage))
	}
	return err
}

// responseError converts an error code and its optional message.
func responseError(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err == nil || message == nil {
		return err
	}
	return explained(err, *message)
}
