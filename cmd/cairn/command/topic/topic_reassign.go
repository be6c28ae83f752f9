package topic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/base/backoff"
	"cairn/engine/base/quantity"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/kafka/retry"
)

// reassignPollInterval is the time between two checks of a reassignment's progress.
const reassignPollInterval = 500 * time.Millisecond

// reassignTimeout is how long the controller may work on the start of reassignments.
const reassignTimeout = 15 * time.Second

// reassignment changes the replicas of one topic.
type reassignment struct {
	c        *cobra.Command
	client   *kgo.Client
	topic    string
	throttle int64 // bytes per second; 0 for none
	wait     bool
}

func topicReassign() *cobra.Command {
	c := &cobra.Command{
		Use: "reassign TOPIC", Short: "Move partitions to other brokers, or show, await or cancel such moves", Args: cobra.ExactArgs(1),
		Long: "With --to, move partitions to the given brokers. Without --to, show the topic's reassignments that\n" +
			"are in progress. Automatic rebalancing no longer moves a topic that you have reassigned.",
		Example: "  cairn topic reassign orders --partition 0 --to 4,1,2 --throttle 10MB --wait\n  cairn topic reassign orders --cancel",
	}
	partitions := c.Flags().Int32SliceP("partition", "p", nil, "partitions to move or to cancel, as a comma-separated list; --cancel without it cancels all")
	to := c.Flags().Int32Slice("to", nil, "IDs of the brokers that get the replicas, as a comma-separated list; the first is the preferred leader")
	cancel := c.Flags().Bool("cancel", false, "cancel reassignments in progress, and restore the original replicas")
	r := addReassignFlags(c)
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if len(*to) > 0 && len(*partitions) == 0 || len(*partitions) > 0 && len(*to) == 0 && !*cancel {
			return cli.Usage("use --partition together with --to or --cancel")
		}
		return errors.Join(cli.Exclusive(c, []string{"to", "cancel"}, []string{"throttle", "cancel"}), r.parse(c))
	}
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, args []string) error {
		r.client, r.topic = client, args[0]
		topics, err := kadm.NewClient(client).ListTopicsWithInternal(c.Context(), r.topic)
		if err == nil {
			*partitions, err = kafkaops.SelectPartitions(topics[r.topic], *partitions)
		}
		if err != nil {
			return fmt.Errorf("reassign %s: %w", r.topic, err)
		}
		if *cancel {
			return r.cancel(*partitions)
		}
		var targets []kafkaadmin.ReplicaChange
		for i := 0; i < len(*partitions) && len(*to) > 0; i++ {
			targets = append(targets, kafkaadmin.ReplicaChange{Partition: (*partitions)[i], To: *to})
		}
		return r.run(targets)
	})
	return c
}

func addReassignFlags(c *cobra.Command) *reassignment {
	r := &reassignment{c: c}
	c.Flags().String("throttle", "", "limit the copying of replicas to this many bytes per second and broker, such as 10MB")
	c.Flags().BoolVar(&r.wait, "wait", false, "wait until the new replicas are in sync, and then remove the throttle")
	return r
}

func (r *reassignment) parse(c *cobra.Command) (err error) {
	if text, _ := c.Flags().GetString("throttle"); c.Flags().Changed("throttle") {
		if r.throttle, err = quantity.Bytes(text); err != nil || r.throttle == 0 {
			return cli.Usage("--throttle %q, want bytes per second, such as 500KB or 10MB", text)
		}
	}
	return nil
}

// resize changes the replication factor of every partition.
func (r *reassignment) resize(factor int) error {
	ctx := r.c.Context()
	meta, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, r.client) // all topics, for the load of each broker
	if err != nil {
		return fmt.Errorf("read the replicas of %s: %w", r.topic, err)
	}
	i := slices.IndexFunc(meta.Topics, func(t kmsg.MetadataResponseTopic) bool { return t.Topic != nil && *t.Topic == r.topic })
	if i < 0 {
		return fmt.Errorf("change the replication factor of %s: %w", r.topic, kafkaops.ErrNoTopic)
	}
	if moving, err := r.inProgress(ctx); err != nil {
		return err
	} else if len(moving) > 0 {
		return fmt.Errorf("topic %s is being reassigned: run `cairn topic reassign %[1]s` with --wait or --cancel first", r.topic)
	}
	targets, err := kafkaadmin.PlanReplicas(meta, meta.Topics[i].Partitions, factor)
	if err != nil {
		return fmt.Errorf("topic %s: %w", r.topic, err)
	}
	if len(targets) == 0 {
		return cli.NewPrinter(r.c).Result(fmt.Sprintf("Topic %s already has replication factor %d.", r.topic, factor),
			map[string]any{"topic": r.topic, "changed": 0, "reassigning": false})
	}
	return r.run(targets)
}

// run starts the given reassignments, and then waits for or shows all of the topic's reassignments.
func (r *reassignment) run(targets []kafkaadmin.ReplicaChange) error {
	ctx := r.c.Context()
	if r.throttle > 0 {
		if err := r.setThrottle(ctx); err != nil {
			return fmt.Errorf("throttle %s: %w", r.topic, err)
		}
	}
	var startErr error
	if len(targets) > 0 {
		startErr = kafkaops.Named(retry.Do(ctx, func() error { return kafkaadmin.Reassign(ctx, r.client, r.topic, targets, reassignTimeout) }))
	}
	moving, err := r.inProgress(ctx)
	for shown := 0; err == nil && startErr == nil && r.wait && len(moving) > 0; {
		if len(moving) != shown {
			shown = len(moving)
			cli.Note(r.c, "waiting for the new replicas of %s; an interrupt does not cancel the reassignment", cli.Count(shown, "partition"))
		}
		backoff.Sleep(ctx, reassignPollInterval)
		moving, err = r.inProgress(ctx)
	}
	if err == nil && len(moving) == 0 && (r.wait || r.throttle > 0) {
		err = r.removeThrottle(ctx)
	}
	if err = errors.Join(startErr, err); err != nil {
		return err
	}
	return r.report(moving, len(targets))
}

func (r *reassignment) report(moving []kmsg.ListPartitionReassignmentsResponseTopicPartition, changed int) error {
	out := cli.NewPrinter(r.c)
	if len(moving) == 0 {
		text := fmt.Sprintf("No reassignment of %s is in progress.", r.topic)
		if changed > 0 {
			text = fmt.Sprintf("Changed the replicas of %s of %s.", cli.Count(changed, "partition"), r.topic)
		}
		return out.Result(text, map[string]any{"topic": r.topic, "changed": changed, "reassigning": false})
	}
	var rows [][]any
	for _, m := range moving {
		rows = append(rows, []any{r.topic, m.Partition, m.Replicas, append([]int32{}, m.AddingReplicas...), append([]int32{}, m.RemovingReplicas...)})
	}
	if r.throttle > 0 {
		cli.Note(r.c, "the throttle stays until you run `cairn topic reassign %s --wait`", r.topic)
	}
	return out.Table([]string{"TOPIC", "PARTITION", "REPLICAS", "ADDING", "REMOVING"}, rows)
}

func (r *reassignment) cancel(partitions []int32) error {
	moving, err := r.inProgress(r.c.Context())
	if err != nil {
		return err
	}
	var targets []kafkaadmin.ReplicaChange
	for _, m := range moving {
		if slices.Contains(partitions, m.Partition) {
			targets = append(targets, kafkaadmin.ReplicaChange{Partition: m.Partition})
		}
	}
	cli.Note(r.c, "canceling %s", cli.Count(len(targets), "reassignment"))
	r.wait = r.wait || len(targets) == len(moving) // nothing remains to wait for, and the throttle can go
	return r.run(targets)
}

// inProgress lists the topic's reassignments.
func (r *reassignment) inProgress(ctx context.Context) (list []kmsg.ListPartitionReassignmentsResponseTopicPartition, _ error) {
	all, err := listReassignments(ctx, r.client)
	for _, topic := range all {
		if topic.Topic == r.topic {
			list = append(list, topic.Partitions...)
		}
	}
	sort.Slice(list, func(i, j int) bool { return list[i].Partition < list[j].Partition })
	return list, err
}

// listReassignments lists the reassignments of all topics, which kadm cannot request.
func listReassignments(ctx context.Context, client *kgo.Client) ([]kmsg.ListPartitionReassignmentsResponseTopic, error) {
	var response *kmsg.ListPartitionReassignmentsResponse
	err := retry.Do(ctx, func() (err error) {
		if response, err = kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, client); err != nil {
			return err
		}
		return kafkaops.ResponseError(response.ErrorCode, response.ErrorMessage)
	})
	if err != nil {
		return nil, fmt.Errorf("list reassignments: %w", err)
	}
	return response.Topics, nil
}

// throttleSettings returns a pair of settings of KIP-73: "rate" for brokers, "replicas" for topics.
func throttleSettings(suffix string, value *string) map[string]*string {
	return map[string]*string{"leader.replication.throttled." + suffix: value, "follower.replication.throttled." + suffix: value}
}

// setThrottle throttles all replicas of the topic. In-sync replicas are never held back.
func (r *reassignment) setThrottle(ctx context.Context) error {
	err := kafkaops.AlterSettings(ctx, r.client, kmsg.ConfigResourceTypeBroker, "", throttleSettings("rate", new(strconv.FormatInt(r.throttle, 10))))
	if err != nil {
		return err
	}
	return kafkaops.AlterSettings(ctx, r.client, kmsg.ConfigResourceTypeTopic, r.topic, throttleSettings("replicas", new("*")))
}

// removeThrottle undoes setThrottle. It keeps the rate while another topic is being reassigned.
func (r *reassignment) removeThrottle(ctx context.Context) error {
	list, err := kafkaops.DescribeSettings(ctx, r.client, kmsg.ConfigResourceTypeTopic, r.topic)
	unset := throttleSettings("replicas", nil)
	if err == nil && !slices.ContainsFunc(list, func(s kafkaadmin.Setting) bool {
		_, is := unset[s.Name]
		return is && kafkaops.SettingValue(s) == "*"
	}) {
		return nil
	}
	if err == nil {
		err = kafkaops.AlterSettings(ctx, r.client, kmsg.ConfigResourceTypeTopic, r.topic, unset)
	}
	var others []kmsg.ListPartitionReassignmentsResponseTopic
	if err == nil {
		others, err = listReassignments(ctx, r.client)
	}
	if err == nil && len(others) == 0 {
		err = kafkaops.AlterSettings(ctx, r.client, kmsg.ConfigResourceTypeBroker, "", throttleSettings("rate", nil))
	}
	if err != nil {
		return fmt.Errorf("remove the throttle of %s: %w", r.topic, err)
	}
	return nil
}
