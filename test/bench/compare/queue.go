package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/bench/frames"
	"cairn/test/bench/load"
	"cairn/test/bench/results"
)

// queueLoad is a backlog in one partition, which one franz-go consumer works off.
type queueLoad struct {
	records, batchRecords int
	fetchRecords          int  // the records in one fetch
	plain                 bool // an ordinary consumer, instead of a share consumer that accepts each record
}

// queueTrial measures a row's queueLoad.
func (b *bench) queueTrial(ctx context.Context, c *cluster, topic string, r row) (sample results.Sample, err error) {
	k := c.client.(*kafkaClient)
	leaders, err := k.leaders(ctx, topic)
	if err != nil {
		return sample, err
	}
	if b.short {
		r.queue.records /= 10
	}
	batch := frames.Batch(r.queue.batchRecords, r.recordBytes, 1)
	_, err = load.Run(ctx, load.Plan{Addresses: leaders, Connections: 1, Window: 16, Requests: uint64(r.queue.records / r.queue.batchRecords),
		Talker: func(int) load.Talker {
			return &load.Producer{Request: frames.Produce(topic, 0, batch), Topic: topic, Batch: len(batch)}
		}})
	if err != nil {
		return sample, err
	}
	if r.queue.records, err = k.stored(ctx, topic); err != nil {
		return sample, err
	}
	return b.whenWarm(c, r, func() (results.Sample, error) {
		return c.workOff(ctx, topic, b.name("workers"), r.queue, len(batch))
	})
}

// workOff consumes the backlog. It measures from the first poll, when the consumer has joined, to the
// last. It fails unless each record arrives once, and the broker confirms every accept.
func (c *cluster) workOff(ctx context.Context, topic, group string, q queueLoad, batchBytes int) (sample results.Sample, err error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	k := c.client.(*kafkaClient)
	options := []kgo.Opt{kgo.SeedBrokers(k.brokers...), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100 * time.Millisecond),
		kgo.MetadataMinAge(50 * time.Millisecond), kgo.DisableClientMetrics()}
	if q.plain {
		options = append(options, kgo.FetchMaxPartitionBytes(int32(q.fetchRecords/q.batchRecords*batchBytes)))
	} else {
		err = k.createShareGroup(ctx, group, topic)
		options = append(options, kgo.ShareGroup(group), kgo.ShareMaxRecords(int32(q.fetchRecords)), kgo.MaxConcurrentFetches(0),
			kgo.ShareAckCallback(func(_ *kgo.Client, acks kgo.ShareAckResults) {
				if !acks.Ok() {
					fail(acks.Error())
				}
			}))
	}
	if q.fetchRecords < q.batchRecords {
		options = append(options, kgo.ShareMaxRecordsStrict())
	}
	if _, syncErr := c.syncedUsage(); err != nil || syncErr != nil {
		return sample, errors.Join(err, syncErr)
	}
	consumer, err := kgo.NewClient(options...)
	if err != nil {
		return sample, err
	}
	defer consumer.Close()
	var before usage
	var count, unmeasured int
	for count < q.records {
		fetches := consumer.PollFetches(ctx)
		for record := range fetches.RecordsAll() {
			if record.Offset != int64(count) {
				return sample, fmt.Errorf("got offset %d, want %d", record.Offset, count)
			}
			count++
		}
		if !q.plain {
			consumer.MarkAcks(kgo.AckAccept) // the next fetch carries them, as with Kafka's Java client
		}
		if unmeasured == 0 {
			unmeasured = count
			before, err = c.usage()
		}
		if err = errors.Join(err, fetches.Err(), context.Cause(ctx)); err != nil {
			return sample, fmt.Errorf("after %d of %d records: %w", count, q.records, err)
		}
	}
	after, err := c.usage()
	sample = after.since(before, count-unmeasured)
	sample.Rate, sample.Acknowledged, sample.ReadBack = float64(count-unmeasured)/sample.Seconds, q.records, count
	return sample, errors.Join(err, consumer.FlushAcks(ctx), context.Cause(ctx))
}

// createShareGroup creates a share group that starts at offset 0.
func (k *kafkaClient) createShareGroup(ctx context.Context, group, topic string) error {
	var start kadm.Offsets
	start.AddOffset(topic, 0, 0, -1)
	return retry(ctx, func(ctx context.Context) error { // the first group creates the coordinators' topics
		return k.admin(ctx, func(ctx context.Context, admin *kadm.Client) error {
			altered, err := admin.AlterShareGroupOffsets(ctx, group, start)
			return errors.Join(err, altered.Error())
		})
	})
}
