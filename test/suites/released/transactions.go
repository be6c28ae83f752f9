package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/records"
)

const (
	transactedTopic = "transacted" // has committed and aborted transactions
	openTopic       = "open"       // has a transaction that stays open while the build changes
	transactions    = 12           // every third is aborted
)

// transactionalClient is a producer that has a transactional id.
func transactionalClient(seeds []string, id string) (*kgo.Client, error) {
	return kgo.NewClient(records.ClientOptions(seeds, kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
}

// writeTransactions commits and aborts transactions, and leaves one open. The caller closes the
// client of the open one.
func writeTransactions(ctx context.Context, seeds []string) (*kgo.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, kafkaMax)
	defer cancel()
	err := withKafka(ctx, seeds, func(ctx context.Context, admin *kadm.Client, _ *kgo.Client) error {
		return errors.Join(createTopic(ctx, admin, transactedTopic, 2, nil), createTopic(ctx, admin, openTopic, 2, nil))
	})
	if err != nil {
		return nil, err
	}
	client, err := transactionalClient(seeds, "completed")
	if err != nil {
		return nil, err
	}
	defer client.Close()
	for i := range transactions {
		err := begin(ctx, client, transactedTopic, i)
		if err == nil {
			err = client.EndTransaction(ctx, i%3 != 1)
		}
		if err != nil {
			return nil, fmt.Errorf("transaction %d: %w", i, err)
		}
	}
	open, err := transactionalClient(seeds, "open")
	if err != nil {
		return nil, err
	}
	if err := begin(ctx, open, openTopic, 0); err != nil {
		open.Close()
		return nil, fmt.Errorf("open a transaction: %w", err)
	}
	return open, nil
}

// begin opens a transaction with one record in each partition of a topic.
func begin(ctx context.Context, client *kgo.Client, topic string, number int) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	value := fmt.Append(nil, number)
	return client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: value}, &kgo.Record{Topic: topic, Partition: 1, Value: value}).FirstErr()
}

// readTransactions notes the state of the transactional ids, the last stable offsets, and the
// records that a read_committed consumer receives.
func readTransactions(ctx context.Context, seeds []string, f Facts) error {
	return withKafka(ctx, seeds, func(ctx context.Context, admin *kadm.Client, _ *kgo.Client) error {
		described, err := admin.DescribeTransactions(ctx, "completed", "open")
		if err != nil {
			return fmt.Errorf("describe transactions: %w", err)
		}
		for id, d := range described {
			if d.Err != nil || d.State != "Ongoing" && d.State != "CompleteCommit" {
				return errors.Join(fmt.Errorf("transactional id %s is in state %q", id, d.State), d.Err)
			}
			f["transactional id "+id] = fmt.Sprintf("%s, producer %d, epoch %d", d.State, d.ProducerID, d.ProducerEpoch)
		}
		stable, err := admin.ListCommittedOffsets(ctx, transactedTopic, openTopic)
		if err = errors.Join(err, stable.Error()); err != nil {
			return fmt.Errorf("list last stable offsets: %w", err)
		}
		stable.Each(func(o kadm.ListedOffset) {
			f[fmt.Sprintf("last stable offset of %s-%d", o.Topic, o.Partition)] = fmt.Sprint(o.Offset)
		})
		values, err := readCommitted(ctx, admin, seeds, transactedTopic)
		f["committed records of "+transactedTopic] = values
		return err
	})
}

// readCommitted returns the values that a read_committed consumer receives from two partitions.
func readCommitted(ctx context.Context, admin *kadm.Client, seeds []string, topic string) (string, error) {
	var values [2][]string
	err := readTopics(ctx, admin, seeds, []string{topic}, func(r *kgo.Record) {
		values[r.Partition] = append(values[r.Partition], string(r.Value))
	}, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	return fmt.Sprint(values), err
}

// commitOpen commits the transaction that the released build began, and reads its records.
func commitOpen(ctx context.Context, seeds []string, open *kgo.Client) error {
	return withKafka(ctx, seeds, func(ctx context.Context, admin *kadm.Client, _ *kgo.Client) error {
		if err := open.EndTransaction(ctx, kgo.TryCommit); err != nil {
			return fmt.Errorf("commit the open transaction: %w", err)
		}
		const want = "[[0] [0]]"
		values, err := readCommitted(ctx, admin, seeds, openTopic)
		if err == nil && values != want {
			err = fmt.Errorf("the transaction that was open has the records %s, want %s", values, want)
		}
		return err
	})
}
