package topic

import (
	"cmp"
	"errors"
	"fmt"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/kafka/loss"
	"cairn/engine/kafka/retry"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func topicDelete() *cobra.Command {
	var discard bool
	c := &cobra.Command{
		Use: "delete TOPIC…", Short: "Delete topics and all of their records", Args: cobra.MinimumNArgs(1),
		Example: "  cairn topic delete sensors alarms",
		RunE: func(c *cobra.Command, names []string) error {
			var opts []kgo.Opt
			if discard {
				opts = append(opts, kgo.ClientID("__admin_client")) // Kafka's client ID for changing internal topics
			}
			client, err := cli.Kafka(c, opts...)
			if err != nil {
				return err
			}
			defer client.Close()
			if err := cli.ConfirmLoss(c, withReaders(c, client, loss.OfDeletion(c.Context(), client, names...)...)...); err != nil {
				return err
			}
			deleted, err := retry.DeleteTopics(c.Context(), client, names...)
			if err != nil {
				return fmt.Errorf("delete topics: %w", err)
			}
			var failed []error
			for _, t := range deleted {
				if t.Err != nil {
					failed = append(failed, fmt.Errorf("delete topic %s: %w", t.Topic, kafkaops.Explained(t.Err, t.Message)))
				} else {
					cli.Changed(c, "Deleted topic %s", t.Topic)
					failed = append(failed, cli.NewPrinter(c).Result("", map[string]any{"topic": t.Topic, "deleted": true}))
				}
			}
			return errors.Join(failed...)
		},
	}
	c.Flags().BoolVar(&discard, "discard-transform-state", false, "allow deleting the internal topics of transforms and models; a transform cannot continue without its state")
	return c
}

func topicTrim() *cobra.Command {
	c := &cobra.Command{
		Use: "trim TOPIC", Short: "Delete the records of one partition before an offset", Args: cobra.ExactArgs(1),
		Example: "  cairn topic trim sensors --partition 0 --before 1000",
	}
	partition := c.Flags().Int32("partition", 0, "partition whose records to delete")
	before := c.Flags().Int64("before", -1, "delete the records before this offset; -1 deletes all records up to the high watermark")
	c.Flags().Bool("yes", false, "do not ask for confirmation; required in a script without --before, or if the records include a connector's backlog")
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, args []string) error {
		lost, counted := loss.OfTrim(c.Context(), client, kafkaops.TopicPartition{Topic: args[0], Partition: *partition}, *before)
		lost = withReaders(c, client, lost)[0]
		lost.Unnamed = lost.Unnamed || !c.Flags().Changed("before")
		if !lost.NeedsConsent() {
			cli.WarnOfLoss(c, lost)
		} else if err := cli.ConfirmLoss(c, lost); err != nil {
			return err
		}
		var err error
		var offsets kadm.Offsets
		offsets.AddOffset(args[0], *partition, counted, -1) // records that have arrived since the warning stay
		var responses kadm.DeleteRecordsResponses
		_ = retry.Do(c.Context(), func() error { // err and the responses have the result
			responses, err = kadm.NewClient(client).DeleteRecords(c.Context(), offsets)
			return cmp.Or(err, responses.Error())
		})
		if err != nil {
			return fmt.Errorf("trim %s: %w", args[0], kafkaops.FirstCause(err))
		}
		out := cli.NewPrinter(c)
		for _, r := range responses.Sorted() {
			if r.Err != nil {
				return fmt.Errorf("trim %s-%d: %w", r.Topic, r.Partition, r.Err)
			}
			out.Line(fmt.Sprintf("%s-%d now starts at offset %d.", r.Topic, r.Partition, r.LowWatermark))
			if out.JSON {
				_ = out.Object(map[string]any{"topic": r.Topic, "partition": r.Partition, "start": r.LowWatermark})
			}
		}
		return nil
	})
	return c
}

// withReaders adds the groups and connectors that have not read the records.
func withReaders(c *cobra.Command, client *kgo.Client, all ...loss.Loss) []loss.Loss {
	loss.AddGroups(c.Context(), client, all)
	loss.AddConnectors(c.Context(), client, all)
	return all
}
