//go:build uplink

package uplink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

// cluster is the test's access to cairn or to Kafka.
type cluster struct {
	t      testing.TB
	seeds  []string
	client *kgo.Client
	admin  *kadm.Client
}

func connect(t testing.TB, seeds ...string) cluster {
	c := cluster{t: t, seeds: seeds}
	c.client = c.newClient()
	c.admin = kadm.NewClient(c.client)
	return c
}

func (c *cluster) options(more ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{
		kgo.SeedBrokers(c.seeds...), kgo.MetadataMinAge(50 * time.Millisecond), kgo.DisableClientMetrics(), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1), kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
	}, more...)
}

func (c *cluster) newClient(more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(c.options(more...)...)
	harness.Must(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

// createTopic creates a topic with a replica on every node. The settings are KEY=VALUE.
func (c *cluster) createTopic(name string, partitions int32, settings ...string) {
	c.t.Helper()
	configs := map[string]*string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		configs[key] = &value
	}
	harness.Eventually(c.t, "the new topic", func() error {
		_, err := c.admin.CreateTopic(harness.Context(c.t), partitions, int16(len(c.seeds)), configs, name)
		if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
			_, err = c.end(name)
		}
		return err
	})
}

// end returns the sum of the topics' high watermarks, and start that of their log start offsets.
func (c *cluster) end(topics ...string) (int64, error) { return c.sum(c.admin.ListEndOffsets, topics) }

func (c *cluster) start(topics ...string) (int64, error) {
	return c.sum(c.admin.ListStartOffsets, topics)
}

func (c *cluster) sum(list func(context.Context, ...string) (kadm.ListedOffsets, error), topics []string) (n int64, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	offsets, err := list(ctx, topics...)
	offsets.Each(func(o kadm.ListedOffset) { n += o.Offset })
	return n, errors.Join(err, offsets.Error(), harness.Expect(len(offsets) == len(topics), "no offsets of %v", topics))
}

// awaitEnd waits until the topic has the given number of offsets.
func (c *cluster) awaitEnd(topic string, least int) {
	c.t.Helper()
	harness.Promptly(c.t, 100*time.Millisecond, "the records", func() error {
		n, err := c.end(topic)
		return errors.Join(err, harness.Expect(n >= int64(least), "%s has %d of %d records", topic, n, least))
	})
}

// numbered returns record n of a topic. Its key is its number.
func numbered(topic string, partitions, n int) *kgo.Record {
	return &kgo.Record{Topic: topic, Partition: int32(n % partitions), Key: []byte(strconv.Itoa(n)), Value: fmt.Appendf(nil, `{"reading":%d}`, n)}
}

// produce writes the records with the numbers from up to to, after applying the changes to each.
func (c *cluster) produce(topic string, partitions, from, to int, changes ...func(*kgo.Record)) {
	c.t.Helper()
	harness.Must(c.t, c.client.ProduceSync(harness.Context(c.t), sequence(topic, partitions, from, to, changes...)...).FirstErr())
}

func sequence(topic string, partitions, from, to int, changes ...func(*kgo.Record)) (all []*kgo.Record) {
	for n := from; n < to; n++ {
		r := numbered(topic, partitions, n)
		for _, change := range changes {
			change(r)
		}
		all = append(all, r)
	}
	return all
}

// transact writes records in a transaction, and commits or aborts it.
func transact(ctx context.Context, client *kgo.Client, commit bool, records ...*kgo.Record) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	return client.EndTransaction(ctx, kgo.TransactionEndTry(commit))
}

// read returns all data records of a topic, for a consumer with the given isolation level.
func (c *cluster) read(topic string, level kgo.IsolationLevel) (all []*kgo.Record) {
	c.t.Helper()
	ctx, left := harness.Context(c.t), map[int32]int64{}
	harness.Eventually(c.t, "the offsets", func() error {
		starts, startErr := c.admin.ListStartOffsets(ctx, topic)
		ends, endErr := c.admin.ListEndOffsets(ctx, topic)
		ends.Each(func(o kadm.ListedOffset) {
			if o.Offset > starts[topic][o.Partition].Offset {
				left[o.Partition] = o.Offset
			}
		})
		return errors.Join(startErr, starts.Error(), endErr, ends.Error())
	})
	client := c.newClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords())
	defer client.Close()
	for len(left) > 0 {
		fetches := client.PollFetches(ctx)
		harness.Must(c.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				all = append(all, r)
			}
			if r.Offset+1 >= left[r.Partition] {
				delete(left, r.Partition)
			}
		})
	}
	return all
}

// expectRecords waits for records, and checks that default and read_committed consumers get exactly
// those, in their order within each partition.
func (c *cluster) expectRecords(topic string, want []*kgo.Record) {
	c.t.Helper()
	c.awaitEnd(topic, len(want))
	for _, level := range []kgo.IsolationLevel{kgo.ReadUncommitted(), kgo.ReadCommitted()} {
		got, want := describe(c.read(topic, level)), describe(want)
		same := 0
		for same < min(len(got), len(want)) && got[same] == want[same] {
			same++
		}
		if same < max(len(got), len(want)) {
			c.t.Fatalf("%s has %d records, want %d; they differ at %q, want %q",
				topic, len(got), len(want), got[same:min(same+3, len(got))], want[same:min(same+3, len(want))])
		}
	}
}

// describe returns a line for each record, partition by partition.
func describe(records []*kgo.Record) (lines []string) {
	records = slices.Clone(records)
	slices.SortStableFunc(records, func(a, b *kgo.Record) int { return int(a.Partition - b.Partition) })
	for _, r := range records {
		lines = append(lines, fmt.Sprintf("partition %d: %s=%.40s", r.Partition, r.Key, r.Value))
	}
	return lines
}
