package main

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
	"github.com/twmb/franz-go/pkg/kmsg"
)

// openStates are the states of a transaction that blocks read_committed consumers.
var openStates = []string{"Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"}

func transactionCommand() *cobra.Command {
	c := &cobra.Command{Use: "transaction", Short: "List, describe and abort Kafka transactions"}
	addBootstrap(c)
	group(c)
	c.AddCommand(transactionList(), transactionDescribe(), transactionHanging(), transactionAbort())
	return c
}

func transactionList() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List transactional IDs and the state of their transactions", Args: cobra.NoArgs}
	open := c.Flags().Bool("open", false, "list only the transactions that have begun and not yet completed")
	c.RunE = kafkaRun(func(c *cobra.Command, client *kgo.Client, _ []string) error {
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
		return newPrinter(c).table([]string{"TRANSACTIONAL ID", "STATE", "PRODUCER", "COORDINATOR"}, rows)
	})
	return c
}

func transactionDescribe() *cobra.Command {
	return &cobra.Command{
		Use: "describe ID…", Short: "Show the state, start time and partitions of transactions", Args: cobra.MinimumNArgs(1),
		RunE: kafkaRun(func(c *cobra.Command, client *kgo.Client, ids []string) error {
			var rows [][]any
			for _, id := range ids {
				t, err := describeTransaction(c.Context(), client, id)
				if err != nil {
					return err
				}
				partitions := []string{}
				for _, topic := range t.Topics.Sorted() {
					for _, p := range topic.Partitions {
						partitions = append(partitions, topicPartition{topic.Topic, p}.String())
					}
				}
				rows = append(rows, []any{t.TxnID, t.State, t.ProducerID, t.ProducerEpoch, t.Coordinator, timeOrDash(t.StartTimestamp), t.TimeoutMillis, partitions})
			}
			return newPrinter(c).table([]string{"TRANSACTIONAL ID", "STATE", "PRODUCER", "EPOCH", "COORDINATOR", "STARTED", "TIMEOUT MS", "PARTITIONS"}, rows)
		}),
	}
}

// timeOrDash formats milliseconds since the epoch. Kafka uses a negative value for no time.
func timeOrDash(millis int64) string {
	if millis < 0 {
		return "-"
	}
	return time.UnixMilli(millis).UTC().Format(time.RFC3339)
}

func describeTransaction(ctx context.Context, client *kgo.Client, id string) (kadm.DescribedTransaction, error) {
	adm := kadm.NewClient(client) // not closed here, because it shares the caller's client
	awaitCoordinators(ctx, adm.FindTxnCoordinators, id)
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
		RunE: kafkaRun(func(c *cobra.Command, client *kgo.Client, topics []string) error {
			details, err := kadm.NewClient(client).ListTopicsWithInternal(c.Context(), topics...)
			if err == nil {
				err = details.Error()
			}
			if err != nil {
				return fmt.Errorf("list topics: %w", err)
			}
			hanging, err := findHanging(c.Context(), client, details.TopicsSet())
			if err != nil {
				return err
			}
			var rows [][]any
			for _, p := range hanging {
				rows = append(rows, []any{p.Topic, p.Partition, p.CurrentTxnStartOffset, p.ProducerID, p.ProducerEpoch, timeOrDash(p.LastTimestamp)})
			}
			return newPrinter(c).table([]string{"TOPIC", "PARTITION", "START OFFSET", "PRODUCER", "EPOCH", "LAST WRITE"}, rows)
		}),
	}
}

// openTransactions returns the producers that have an open transaction in one of the partitions.
func openTransactions(ctx context.Context, client *kgo.Client, partitions kadm.TopicsSet) (open []kadm.DescribedProducer, _ error) {
	if len(partitions) == 0 {
		return nil, nil
	}
	described, err := kadm.NewClient(client).DescribeProducers(ctx, partitions)
	if err != nil {
		return nil, fmt.Errorf("describe producers: %w", err)
	}
	for _, p := range described.SortedPartitions() {
		if p.Err != nil {
			return nil, fmt.Errorf("describe the producers of %s-%d: %w", p.Topic, p.Partition, explained(p.Err, p.ErrMessage))
		}
		for _, producer := range p.ActiveProducers.Sorted() {
			if producer.CurrentTxnStartOffset >= 0 {
				open = append(open, producer)
			}
		}
	}
	return open, nil
}

// findHanging returns the open transactions that their coordinator will never complete (KIP-664).
// It reads the partitions before and after it asks the coordinators, so that a transaction that
// completes in between does not count.
func findHanging(ctx context.Context, client *kgo.Client, partitions kadm.TopicsSet) ([]kadm.DescribedProducer, error) {
	before, err := openTransactions(ctx, client, partitions)
	if err != nil || len(before) == 0 {
		return nil, err
	}
	adm := kadm.NewClient(client) // not closed here, because it shares the caller's client
	listed, err := adm.ListTransactions(ctx, nil, openStates)
	var described kadm.DescribedTransactions
	if err == nil && len(listed) > 0 {
		described, err = adm.DescribeTransactions(ctx, listed.TransactionalIDs()...)
	}
	coordinated := map[int64]kadm.TopicsSet{}
	for _, t := range described {
		if coordinated[t.ProducerID] = t.Topics; !errors.Is(t.Err, kerr.TransactionalIDNotFound) {
			err = errors.Join(err, t.Err)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("list transactions: %w", err)
	}
	type key struct {
		topicPartition
		start int64
	}
	suspects := map[key]bool{}
	for _, p := range before {
		suspects[key{topicPartition{p.Topic, p.Partition}, p.CurrentTxnStartOffset}] = !coordinated[p.ProducerID].Lookup(p.Topic, p.Partition)
	}
	after, err := openTransactions(ctx, client, partitions)
	return slices.DeleteFunc(after, func(p kadm.DescribedProducer) bool {
		return !suspects[key{topicPartition{p.Topic, p.Partition}, p.CurrentTxnStartOffset}]
	}), err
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
		if len(args) == 1 && firstSet(c, "topic", "partition", "start-offset") != "" || len(args) == 0 && (*topic == "" || *partition < 0 || *start < 0) {
			return usage("specify either a transactional ID, or all of --topic, --partition and --start-offset")
		}
		return nil
	}
	c.RunE = kafkaRun(func(c *cobra.Command, client *kgo.Client, args []string) error {
		if len(args) == 1 {
			if err := fenceProducer(c.Context(), client, args[0]); err != nil {
				return err
			}
			return newPrinter(c).result("The transaction has ended, and its producer is fenced.", map[string]any{"transactional_id": args[0], "fenced": true})
		}
		p := topicPartition{*topic, *partition}
		if err := abortHanging(c.Context(), client, p, *start); err != nil {
			return err
		}
		return newPrinter(c).result(fmt.Sprintf("Aborted the transaction that starts at offset %d of %s.", *start, p),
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
	ctx, cancel := context.WithTimeout(ctx, giveUpAfter)
	defer cancel()
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID, request.TransactionTimeoutMillis = &id, t.TimeoutMillis
	for {
		response, err := request.RequestWith(ctx, client)
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if err == nil {
			return nil
		} else if !errors.Is(err, kerr.ConcurrentTransactions) { // the abort markers are still being written
			return fmt.Errorf("abort transaction %s: %w", id, err)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("transaction %s is still being aborted after %v; run `cairn doctor` to find the unavailable partition", id, giveUpAfter)
		case <-time.After(retryPause):
		}
	}
}

// abortHanging writes an abort marker to one partition. It refuses to do so for a transaction that
// the coordinator knows, which could then commit in its other partitions only.
func abortHanging(ctx context.Context, client *kgo.Client, p topicPartition, start int64) error {
	var partitions kadm.TopicsSet
	partitions.Add(p.topic, p.partition)
	hanging, err := findHanging(ctx, client, partitions)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(hanging, func(h kadm.DescribedProducer) bool { return h.CurrentTxnStartOffset == start })
	if i < 0 {
		return fmt.Errorf("no hanging transaction starts at offset %d of %s; `cairn transaction hanging` lists the hanging transactions, "+
			"and `cairn transaction abort ID` aborts any other", start, p)
	}
	responses, err := kadm.NewClient(client).WriteTxnMarkers(ctx, kadm.TxnMarkers{
		ProducerID: hanging[i].ProducerID, ProducerEpoch: hanging[i].ProducerEpoch, CoordinatorEpoch: max(hanging[i].CoordinatorEpoch, 0), Topics: partitions,
	})
	responses.EachPartition(func(r kadm.TxnMarkersPartitionResponse) { err = errors.Join(err, r.Err) })
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.InvalidTxnState):
		return fmt.Errorf("the transaction at offset %d of %s is not hanging: it has ended, or your ACLs hide its transactional ID", start, p)
	case errors.Is(err, kerr.UnsupportedVersion):
		err = fmt.Errorf("all transaction coordinators must confirm that it hangs, so finish the rolling upgrade first: %w", err)
	}
	return fmt.Errorf("abort the transaction at offset %d of %s: %w", start, p, err)
}
