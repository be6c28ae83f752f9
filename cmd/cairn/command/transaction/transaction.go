package transaction

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/engine/kafka/kafkaadmin"
)

// openStates are the states of a transaction that blocks read_committed consumers.
var openStates = []string{"Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"}

// Command returns `cairn transaction`.
func Command() *cobra.Command {
	c := &cobra.Command{Use: "transaction", Short: "List, describe and abort Kafka transactions"}
	cli.AddBootstrap(c)
	cli.Group(c)
	c.AddCommand(cli.Repeatable(transactionList()), cli.Repeatable(transactionDescribe()), cli.Repeatable(transactionHanging()), transactionAbort())
	return c
}

func transactionList() *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List transactional IDs and the state of their transactions", Args: cobra.NoArgs,
		Example: "  cairn transaction list --open",
	}
	open := c.Flags().Bool("open", false, "list only the transactions that have begun and not yet completed")
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, _ []string) error {
		var states []string
		if *open {
			states = openStates
		}
		listed, err := kadm.NewClient(client).ListTransactions(c.Context(), nil, states)
		if err != nil {
			return fmt.Errorf("list transactions: %w", err)
		}
		var rows [][]any
		for _, t := range listed.Sorted() {
			rows = append(rows, []any{t.TxnID, t.State, t.ProducerID, t.Coordinator})
		}
		return cli.NewPrinter(c).Table([]string{"TRANSACTIONAL ID", "STATE", "PRODUCER", "COORDINATOR"}, rows)
	})
	return c
}

func transactionDescribe() *cobra.Command {
	return &cobra.Command{
		Use: "describe ID…", Short: "Show the state, start time and partitions of transactions", Args: cobra.MinimumNArgs(1),
		Example: "  cairn transaction describe billing-1",
		RunE: kafkaops.Run(func(c *cobra.Command, client *kgo.Client, ids []string) error {
			var rows [][]any
			for _, id := range ids {
				t, err := describeTransaction(c.Context(), client, id)
				if err != nil {
					return err
				}
				partitions := []string{}
				for _, topic := range t.Topics.Sorted() {
					for _, p := range topic.Partitions {
						partitions = append(partitions, kafkaops.TopicPartition{Topic: topic.Topic, Partition: p}.String())
					}
				}
				rows = append(rows, []any{t.TxnID, t.State, t.ProducerID, t.ProducerEpoch, t.Coordinator, cli.TimeOrDash(t.StartTimestamp), t.TimeoutMillis, partitions})
			}
			return cli.NewPrinter(c).Table([]string{"TRANSACTIONAL ID", "STATE", "PRODUCER", "EPOCH", "COORDINATOR", "STARTED", "TIMEOUT MS", "PARTITIONS"}, rows)
		}),
	}
}

func describeTransaction(ctx context.Context, client *kgo.Client, id string) (kadm.DescribedTransaction, error) {
	adm := kadm.NewClient(client) // not closed here, because it shares the caller's client
	kafkaops.AwaitCoordinators(ctx, adm.FindTxnCoordinators, id)
	described, err := adm.DescribeTransactions(ctx, id)
	t, found := described[id]
	switch {
	case err == nil && (!found || errors.Is(t.Err, kerr.TransactionalIDNotFound)):
		return t, fmt.Errorf("transactional ID %q does not exist; `cairn transaction list` shows the existing IDs", id)
	case err != nil || t.Err != nil:
		return t, fmt.Errorf("describe transaction %s: %w", id, errors.Join(err, t.Err))
	}
	return t, nil
}

func transactionHanging() *cobra.Command {
	return &cobra.Command{
		Use: "hanging [TOPIC…]", Short: "Find the open transactions in partitions that no coordinator knows about",
		Aliases: []string{"find-hanging"},
		Example: "  cairn transaction hanging\n  cairn transaction hanging orders",
		RunE: kafkaops.Run(func(c *cobra.Command, client *kgo.Client, topics []string) error {
			details, err := kadm.NewClient(client).ListTopicsWithInternal(c.Context(), topics...)
			if err == nil {
				err = details.Error()
			}
			if err != nil {
				return fmt.Errorf("list topics: %w", err)
			}
			partitions := map[string][]int32{}
			for name, topic := range details {
				partitions[name] = topic.Partitions.Numbers()
			}
			hanging, err := findHanging(c.Context(), client, partitions)
			if err != nil {
				return err
			}
			var rows [][]any
			for _, t := range hanging {
				p := t.Producer
				rows = append(rows, []any{t.Topic, t.Partition, p.CurrentTxnStartOffset, p.ProducerID, p.ProducerEpoch, cli.TimeOrDash(p.LastTimestamp)})
			}
			return cli.NewPrinter(c).Table([]string{"TOPIC", "PARTITION", "START OFFSET", "PRODUCER", "EPOCH", "LAST WRITE"}, rows)
		}),
	}
}

// findHanging returns the open transactions that their coordinator will never complete.
func findHanging(ctx context.Context, client *kgo.Client, partitions map[string][]int32) ([]kafkaadmin.OpenTransaction, error) {
	open, err := kafkaadmin.OpenTransactions(ctx, client, partitions, nil)
	return slices.DeleteFunc(open, func(t kafkaadmin.OpenTransaction) bool { return !t.Hanging }), err
}

func transactionAbort() *cobra.Command {
	c := &cobra.Command{
		Use: "abort [ID]", Short: "Abort the open transaction of a transactional ID, or a hanging transaction", Args: cobra.MaximumNArgs(1),
		Long: "With ID, abort that transactional ID's open transaction, and fence its producer. With --topic,\n" +
			"--partition and --start-offset, abort a transaction that `cairn transaction hanging` has found.",
		Example: "  cairn transaction abort billing-1\n  cairn transaction abort --topic orders --partition 0 --start-offset 1042",
	}
	topic := c.Flags().String("topic", "", "topic of the hanging transaction")
	partition := c.Flags().Int32P("partition", "p", -1, "partition of the hanging transaction")
	start := c.Flags().Int64("start-offset", -1, "offset of the hanging transaction's first record")
	c.PreRunE = func(c *cobra.Command, args []string) error {
		if len(args) == 1 && cli.FirstSet(c, "topic", "partition", "start-offset") != "" || len(args) == 0 && (*topic == "" || *partition < 0 || *start < 0) {
			return cli.Usage("specify either a transactional ID, or all of --topic, --partition and --start-offset")
		}
		return nil
	}
	c.RunE = kafkaops.Run(func(c *cobra.Command, client *kgo.Client, args []string) error {
		if len(args) == 1 {
			if err := fenceProducer(c.Context(), client, args[0]); err != nil {
				return err
			}
			return cli.NewPrinter(c).Result("The transaction has ended, and its producer is fenced.", map[string]any{"transactional_id": args[0], "fenced": true})
		}
		p := kafkaops.TopicPartition{Topic: *topic, Partition: *partition}
		if err := abortHanging(c.Context(), client, p, *start); err != nil {
			return err
		}
		return cli.NewPrinter(c).Result(fmt.Sprintf("Aborted the transaction that starts at offset %d of %s.", *start, p),
			map[string]any{"topic": *topic, "partition": *partition, "start_offset": *start, "aborted": true})
	})
	return c
}

// fenceProducer initializes a transactional ID as a new producer would. The coordinator then aborts
// the open transaction, and rejects the previous producer.
func fenceProducer(ctx context.Context, client *kgo.Client, id string) error {
	t, err := describeTransaction(ctx, client, id)
	if err != nil {
		return err
	} else if t.State != "Ongoing" {
		return fmt.Errorf("transactional ID %q has no transaction to abort: its state is %s", id, t.State)
	}
	ctx, cancel := context.WithTimeout(ctx, kafkaops.GiveUpAfter)
	defer cancel()
	switch err := kafkaadmin.Fence(ctx, client, id, time.Duration(t.TimeoutMillis)*time.Millisecond); {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("transaction %s is still being aborted after %v; run `cairn doctor` to find the unavailable partition", id, kafkaops.GiveUpAfter)
	case err != nil:
		return fmt.Errorf("abort transaction %s: %w", id, err)
	}
	return nil
}

// abortHanging writes an abort marker to one partition. It refuses to do so for a transaction that
// the coordinator knows, which could then commit in its other partitions only.
func abortHanging(ctx context.Context, client *kgo.Client, p kafkaops.TopicPartition, start int64) error {
	hanging, err := findHanging(ctx, client, map[string][]int32{p.Topic: {p.Partition}})
	if err != nil {
		return err
	}
	i := slices.IndexFunc(hanging, func(h kafkaadmin.OpenTransaction) bool { return h.Producer.CurrentTxnStartOffset == start })
	if i < 0 {
		return fmt.Errorf("no hanging transaction starts at offset %d of %s; `cairn transaction hanging` lists the hanging transactions, "+
			"and `cairn transaction abort ID` aborts any other", start, p)
	}
	err = kafkaadmin.AbortHanging(ctx, client, hanging[i])
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.InvalidTxnState):
		return fmt.Errorf("the transaction at offset %d of %s is not hanging: it has ended, or your ACLs hide its transactional ID", start, p)
	}
	return fmt.Errorf("abort the transaction at offset %d of %s: %w", start, p, err)
}
