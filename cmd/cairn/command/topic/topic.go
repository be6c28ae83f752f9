package topic

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/retry"
	"cairn/engine/kafka/settings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Command returns `cairn topic`.
func Command() *cobra.Command {
	c := &cobra.Command{Use: "topic", Short: "Create, list, describe, change and delete topics"}
	cli.AddBootstrap(c)
	cli.Group(c)
	c.AddCommand(kafkaops.AcceptAssignments(topicCreate()), cli.Repeatable(topicList()), cli.Repeatable(topicDescribe()),
		kafkaops.AcceptAssignments(cli.AddYes(topicAlter())), cli.AddYes(topicDelete()), topicTrim(), topicReassign(), topicRecover())
	return c
}

func topicCreate() *cobra.Command {
	c := &cobra.Command{
		Use: "create TOPIC…", Short: "Create topics", Args: cobra.MinimumNArgs(1),
		Example: "  cairn topic create sensors --partitions 3 --config retention.ms=1d\n  cairn topic create sensors alarms -p 6 -r 3 --if-not-exists",
	}
	partitions := c.Flags().Int32P("partitions", "p", -1, "number of partitions; -1 uses the broker's default")
	replicas := c.Flags().Int16P("replicas", "r", -1, "replication factor; -1 uses the broker's default.replication.factor, which is normally the number of brokers, up to 3")
	settings := c.Flags().StringArray("config", nil, "topic setting as name=value (repeatable)")
	ifNotExists := cli.AddIfNotExists(c, "topic")
	c.RunE = func(c *cobra.Command, names []string) error {
		configs, err := kafkaops.Assignments(*settings)
		if err != nil {
			return err
		}
		client, err := cli.Kafka(c)
		if err != nil {
			return err
		}
		defer client.Close()
		topic := kmsg.CreateTopicsRequestTopic{NumPartitions: *partitions, ReplicationFactor: *replicas}
		for name, value := range configs {
			topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: value})
		}
		created, err := retry.CreateTopics(c.Context(), client, topic, names...)
		if err != nil {
			return fmt.Errorf("create topics: %w", err)
		}
		var succeeded []string
		for _, t := range created {
			if t.Err == nil {
				succeeded = append(succeeded, t.Topic)
			}
		}
		out, retentions := cli.NewPrinter(c), retentionsToPrint(c, client, succeeded)
		var failed []error
		for _, t := range created {
			if *ifNotExists && errors.Is(t.Err, kerr.TopicAlreadyExists) {
				failed = append(failed, cli.AlreadyExists(c, "topic", "topic", t.Topic))
				continue
			}
			if t.Err != nil {
				failed = append(failed, fmt.Errorf("create topic %s: %w", t.Topic, kafkaops.Explained(t.Err, t.Message)))
				continue
			}
			out.Line(fmt.Sprintf("Created topic %s with %s and replication factor %d.", t.Topic, cli.Count(t.Partitions, "partition"), t.ReplicationFactor))
			if words := retentions[t.Topic]; words != "" {
				out.Line("Retention: " + words + ".")
			}
			if out.JSON {
				_ = out.Object(map[string]any{"topic": t.Topic, "id": topicID(t.ID), "partitions": t.Partitions, "replicas": t.ReplicationFactor, "created": true})
			}
		}
		return errors.Join(failed...)
	}
	return c
}

// retentionsToPrint returns the retention of each topic in words, or nil if the output is JSON.
func retentionsToPrint(c *cobra.Command, client *kgo.Client, topics []string) map[string]string {
	if cli.NewPrinter(c).JSON {
		return nil
	}
	return kafkaops.RetentionsOf(c.Context(), client, topics...)
}

func topicID(id kadm.TopicID) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

func topicList() *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List topics", Args: cobra.NoArgs,
		Example: "  cairn topic list\n  cairn topic list --internal --address node-1.lan",
	}
	internal := c.Flags().Bool("internal", false, "include internal topics")
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, _ []string) error {
		topics, err := kadm.NewClient(client).ListTopicsWithInternal(c.Context())
		if err != nil {
			return fmt.Errorf("list topics: %w", err)
		}
		var rows [][]any
		for _, t := range topics.Sorted() {
			if *internal || !t.IsInternal && !catalog.IsProtected(t.Topic) {
				rows = append(rows, []any{t.Topic, len(t.Partitions), t.Partitions.NumReplicas()})
			}
		}
		return cli.NewPrinter(c).Table([]string{"TOPIC", "PARTITIONS", "REPLICAS"}, rows)
	})
	return c
}

func topicDescribe() *cobra.Command {
	c := &cobra.Command{
		Use: "describe TOPIC…", Short: "Show the partitions, offsets and settings of topics", Args: cobra.MinimumNArgs(1),
		Example: "  cairn topic describe sensors\n  cairn topic describe sensors alarms --all --json",
	}
	all := c.Flags().Bool("all", false, "show all settings, including defaults")
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, names []string) error {
		topics, err := kadm.NewClient(client).ListTopics(c.Context(), names...)
		if err != nil {
			return fmt.Errorf("describe topics: %w", err)
		}
		var failed []error
		for _, t := range topics.Sorted() {
			if _, err := kafkaops.SelectPartitions(t, nil); err != nil {
				failed = append(failed, fmt.Errorf("describe topic %s: %w", t.Topic, err))
			}
		}
		if len(failed) > 0 {
			return errors.Join(failed...)
		}
		for some := range slices.Chunk(topics.Sorted(), kafkaadmin.TopicsPerQuery) {
			failed = append(failed, describeTopics(c, client, some, *all))
		}
		return errors.Join(failed...)
	})
	return c
}

// topicFacts is what the brokers have said about several topics.
type topicFacts struct {
	settings     func(topic string) ([]kafkaadmin.Setting, error)
	retentions   map[string]string
	starts, ends kafkaadmin.Offsets
	offsetsErr   error
}

// describeTopics prints topics, with one request of each kind for all of them.
func describeTopics(c *cobra.Command, client *kgo.Client, topics []kadm.TopicDetail, all bool) error {
	var names []string
	for _, t := range topics {
		names = append(names, t.Topic)
	}
	facts := topicFacts{settings: kafkaadmin.DescribeTopicSettings(c.Context(), client, names)}
	var readable []string
	partitions := map[string][]int32{}
	for _, t := range topics {
		if _, err := facts.settings(t.Topic); err == nil {
			readable = append(readable, t.Topic)
			partitions[t.Topic] = t.Partitions.Numbers()
		}
	}
	facts.starts, facts.ends, facts.offsetsErr = kafkaadmin.Bounds(c.Context(), client, partitions)
	facts.retentions = retentionsToPrint(c, client, readable)
	var failed []error
	for _, t := range topics {
		failed = append(failed, facts.print(c, t, all))
	}
	return errors.Join(failed...)
}

func (f topicFacts) print(c *cobra.Command, t kadm.TopicDetail, all bool) error {
	list, err := f.settings(t.Topic)
	if err != nil {
		return fmt.Errorf("describe the settings of topic %s: %w", t.Topic, kafkaops.Named(err))
	}
	out := cli.NewPrinter(c).About("topic", t.Topic)
	starts, ends := f.starts.Within(t.Topic, t.Partitions.Numbers()), f.ends.Within(t.Topic, t.Partitions.Numbers())
	// The table is still printed, because it shows which partitions are offline.
	unknown := cmp.Or(starts.Err(), ends.Err())
	if unknown != nil {
		unknown = fmt.Errorf("read the offsets of topic %s that are shown as -1: %w", t.Topic, cmp.Or(f.offsetsErr, unknown))
	}
	heading := fmt.Sprintf("Topic %s, id %s", t.Topic, topicID(t.ID))
	if !out.JSON {
		heading += " (retention: " + cmp.Or(f.retentions[t.Topic], "unknown") + ")"
	}
	out.Line(heading)
	var rows [][]any
	for _, p := range t.Partitions.Sorted() {
		key := kafkaadmin.TopicPartition{Topic: t.Topic, Partition: p.Partition}
		rows = append(rows, []any{p.Partition, p.Leader, p.LeaderEpoch, p.Replicas, p.ISR, starts.Of(key), ends.Of(key)})
	}
	if err := out.Table([]string{"PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR", "START", "END"}, rows); err != nil {
		return err
	}
	rows = nil
	for _, s := range list {
		if s.Source == kmsg.ConfigSourceDynamicTopicConfig || all {
			rows = append(rows, []any{s.Name, kafkaops.SettingValue(s), s.Source, effectOf(s)})
		}
	}
	if len(rows) == 0 {
		return unknown
	}
	out.Line("")
	return cmp.Or(out.Table([]string{"SETTING", "VALUE", "SOURCE", "EFFECT"}, rows), unknown)
}

func topicAlter() *cobra.Command {
	c := &cobra.Command{
		Use: "alter TOPIC", Short: "Change a topic's settings or replication factor, or add partitions", Args: cobra.ExactArgs(1),
		Example: "  cairn topic alter sensors --config retention.ms=7d --partitions 6\n  cairn topic alter sensors --replicas 3 --wait",
	}
	partitions := c.Flags().Int("partitions", 0, "increase the number of partitions to this value")
	set := c.Flags().StringArray("config", nil, "topic setting as name=value (repeatable)")
	unset := c.Flags().StringArray("unset", nil, "topic setting to reset to its default (repeatable)")
	factor := c.Flags().Int("replicas", 0, "change the replication factor to this value, by adding or removing replicas")
	move := addReassignFlags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		changes, err := kafkaops.Assignments(*set)
		if err != nil {
			return err
		}
		for _, name := range *unset {
			if changes[name] != nil {
				return fmt.Errorf("setting %s is in both --config and --unset", name)
			}
			changes[name] = nil
		}
		switch other := cli.FirstSet(c, "throttle", "wait"); {
		case c.Flags().Changed("replicas") && *factor < 1:
			return cli.Usage("--replicas %d, want 1 or more", *factor)
		case *factor == 0 && other != "":
			return cli.Usage("--%s requires --replicas", other)
		case len(changes) == 0 && *partitions == 0 && *factor == 0:
			return cli.Usage("nothing to change: use --config, --unset, --partitions or --replicas")
		}
		if err := move.parse(c); err != nil {
			return err
		}
		client, err := cli.Kafka(c)
		if err != nil {
			return err
		}
		defer client.Close()
		if err := alterTopic(c, client, args[0], changes, *partitions); err != nil {
			return err
		}
		if len(changes) > 0 {
			cli.Changed(c, "Changed %s of topic %s", cli.Count(len(changes), "setting"), args[0])
		}
		if *partitions > 0 {
			cli.Changed(c, "Changed topic %s to %s", args[0], cli.Count(*partitions, "partition"))
			cli.Note(c, "warning: keys of %s now move to other partitions, but their existing records stay.\n"+
				"This affects the order of a key's records, compaction, and the windows of transforms.", args[0])
		}
		if move.client, move.topic = client, args[0]; *factor > 0 {
			return move.resize(*factor)
		}
		return cli.NewPrinter(c).Result("", map[string]any{"topic": args[0], "altered": true})
	}
	return c
}

func alterTopic(c *cobra.Command, client *kgo.Client, topic string, changes map[string]*string, partitions int) error {
	ctx := c.Context()
	if len(changes) > 0 {
		err := kafkaops.ConfirmSettings(c, client, kmsg.ConfigResourceTypeTopic, topic, changes)
		if err == nil {
			err = kafkaops.AlterSettings(ctx, client, kmsg.ConfigResourceTypeTopic, topic, changes)
		}
		if err != nil {
			return fmt.Errorf("change settings of %s: %w", topic, err)
		}
	}
	if partitions == 0 {
		return nil
	}
	failed := "add partitions to " + topic
	if len(changes) > 0 {
		failed = "changed the settings of " + topic + ", but cannot add partitions"
	}
	responses, err := retry.CreatePartitions(ctx, client, topic, int32(min(partitions, math.MaxInt32)))
	if err != nil {
		return fmt.Errorf("%s: %w", failed, err)
	}
	for _, r := range responses {
		if r.Err != nil {
			return fmt.Errorf("%s: %w", failed, kafkaops.Explained(r.Err, r.Message))
		}
	}
	return nil
}

// effectOf returns the EFFECT column: whether the setting has an effect in cairn. It uses the same
// registry of settings as the broker.
func effectOf(s kafkaadmin.Setting) string {
	if d, ok := settings.TopicDefinition(s.Name); ok && d.Effect == settings.NoEffect {
		return "none yet"
	}
	return "yes"
}
