package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/test/bench/results"
)

// lookupLoad is a bulk load of zstd batches in one partition, and then ListOffsets requests for
// times that are spread over that load.
type lookupLoad struct {
	records, recordsPerMillisecond int
	lookups                        int
}

// lookupTrial measures a row's lookupLoad. A sample's "records" are the lookups.
func (b *bench) lookupTrial(ctx context.Context, c *cluster, topic string, r row) (results.Sample, error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.client.(*kafkaClient).brokers...), kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ManualFlushing(), kgo.MaxBufferedRecords(r.lookup.records),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.DisableClientMetrics())
	if err != nil {
		return results.Sample{}, err
	}
	defer client.Close()
	if b.short {
		r.lookup.lookups /= 10
	}
	log := timedLog{lookupLoad: r.lookup, client: client, topic: topic, begin: time.Now().UnixMilli()}
	if err := log.fill(ctx); err != nil {
		return results.Sample{}, fmt.Errorf("write the records: %w", err)
	}
	if err := log.lookUp(ctx, log.milliseconds()-1); err != nil { // the first lookup is not a repeated one
		return results.Sample{}, err
	}
	return b.whenWarm(c, r, func() (results.Sample, error) { return log.measure(ctx, c) })
}

// timedLog is the partition of a lookupLoad.
type timedLog struct {
	lookupLoad
	client *kgo.Client
	topic  string
	begin  int64 // the first record's timestamp
}

// milliseconds returns the number of different timestamps.
func (l timedLog) milliseconds() int { return l.records / l.recordsPerMillisecond }

// fill writes JSON readings of about 120 bytes, in batches of the client's default size.
func (l timedLog) fill(ctx context.Context) error {
	const reading = `{"id":%d,"sensor":"sensor-%03d","site":"hall-%d","temperature":%.2f,"humidity":%d,"status":"ok","time":%d}`
	random := rand.New(rand.NewPCG(1, 1))
	written := kgo.AbortingFirstErrPromise(l.client)
	for i := range l.records {
		at := l.begin + int64(i/l.recordsPerMillisecond)
		value := fmt.Appendf(nil, reading, i, random.IntN(500), random.IntN(8), 15+20*random.Float64(), random.IntN(100), at)
		l.client.Produce(ctx, &kgo.Record{Value: value, Timestamp: time.UnixMilli(at)}, written.Promise())
	}
	return errors.Join(l.client.Flush(ctx), written.Err())
}

// measure looks up the same random times on every system, one at a time.
func (l timedLog) measure(ctx context.Context, c *cluster) (results.Sample, error) {
	before, err := c.syncedUsage()
	if err != nil {
		return results.Sample{}, err
	}
	random := rand.New(rand.NewPCG(2, 2))
	for range l.lookups {
		if err := l.lookUp(ctx, random.IntN(l.milliseconds())); err != nil {
			return results.Sample{}, err
		}
	}
	after, err := c.usage()
	sample := after.since(before, l.lookups)
	sample.Rate = float64(l.lookups) / sample.Seconds
	return sample, err
}

// lookUp fails unless the server finds exactly the first record of a millisecond of the load.
func (l timedLog) lookUp(ctx context.Context, millisecond int) error {
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Timestamp = l.begin + int64(millisecond)
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: l.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}}}
	response, err := request.RequestWith(ctx, l.client.SeedBrokers()[0])
	if err != nil {
		return fmt.Errorf("look up timestamp %d: %w", partition.Timestamp, err)
	}
	found, want := response.Topics[0].Partitions[0], int64(millisecond*l.recordsPerMillisecond)
	if err := kerr.ErrorForCode(found.ErrorCode); err != nil {
		return fmt.Errorf("look up timestamp %d: %w", partition.Timestamp, err)
	}
	if found.Offset != want || found.Timestamp != partition.Timestamp {
		return fmt.Errorf("look up timestamp %d: got offset %d with timestamp %d, want offset %d",
			partition.Timestamp, found.Offset, found.Timestamp, want)
	}
	return nil
}
